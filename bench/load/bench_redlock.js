// SPDX-License-Identifier: MIT
// The same load with node-redlock, which tries without limit. All clients are in one process, and each has
// a connection.
//
// usage: node bench_redlock.js SOCKET PREFIX CLIENTS SECONDS [one]
const { default: Redlock } = require("redlock");
const Redis = require("ioredis");

const [socket, prefix, clients, seconds, one] = process.argv.slice(2);
const times = [];
let inTime = 0, holder = -1, end;

async function work(number, redlock) {
	const name = `${prefix}-${one ? "one" : number}`;

	while (performance.now() < end) {
		const begin = performance.now();
		const lock = await redlock.acquire([name], 3600000);
		const before = holder;

		holder = number;
		await lock.release();
		// Who gets it again at once has not been passed it.
		if (one && before === number)
			continue;
		const now = performance.now();

		times.push(now - begin);
		inTime += now < end;
	}
}

async function main() {
	const connections = [];

	for (let i = 0; i < clients; i++) {
		const redis = new Redis(socket);

		await redis.ping();
		connections.push(redis);
	}
	end = performance.now() + seconds * 1000;
	await Promise.all(connections.map((redis, i) =>
		work(i, new Redlock([redis], { retryCount: -1 }))));
	times.sort((a, b) => a - b);
	console.log(`pairs=${times.length} per_second=${(inTime / seconds).toFixed(0)}` +
		` p50_us=${(times[Math.floor(times.length / 2)] * 1000).toFixed(1)}` +
		` p99_us=${(times[Math.floor(times.length * 0.99)] * 1000).toFixed(1)}`);
	process.exit(0);
}

main();
