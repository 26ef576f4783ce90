// SPDX-License-Identifier: MIT
// C++: an object that holds a lock. The lock is released in whatever way its scope ends.
//
//	guard MUTEX
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>

#include <client/lib/redmutex.h> // installed: <redmutex.h>

class Guard
{
      public:
	Guard(redmutex_t *rm, const std::string &name) : rm_(rm), name_(name)
	{
		redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
		options.wait_ms = 5000;
		options.renew = REDMUTEX_RENEW_YES;
		const int error = redmutex_acquire(rm_, name_.c_str(), &options, &lock_);
		if (error < 0)
			throw std::runtime_error(redmutex_error_text(rm_));
	}
	Guard(const Guard &) = delete;
	Guard &operator=(const Guard &) = delete;
	~Guard()
	{
		redmutex_release(rm_, name_.c_str(), lock_.lock);
	}
	long long fence() const
	{
		return lock_.fence;
	}

      private:
	redmutex_t *rm_;
	std::string name_;
	redmutex_lock lock_ = REDMUTEX_LOCK_INIT;
};

int main(int argc, char **argv)
{
	redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm;
	int exists = 1;

	connect_options.reconnect_ms = 30000; /* keep the lock if redmutexd restarts */
	if (argc != 2 || redmutex_connect(&rm, nullptr, &connect_options) < 0) {
		std::fprintf(stderr, "%s\n",
			     argc != 2 ? "usage: guard NAME" : redmutex_error_text(nullptr));
		return EXIT_FAILURE;
	}
	try {
		Guard guard(rm, argv[1]);
		std::printf("fence %lld\n", guard.fence());
		throw std::runtime_error("job failed");
	} catch (const std::exception &failure) {
		std::printf("%s\n", failure.what());
	}
	const int error = redmutex_exists(rm, argv[1], &exists);
	redmutex_close(rm);
	return error == 0 && exists == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
