# SPDX-License-Identifier: MIT
# Writes the C source of script_texts from the scripts that are its arguments. A line
# "--include NAME" is replaced by blocks/NAME.lua, which uses the variables of the script. Comments
# are left out: the server has no use for them.

function embed(path, directory,    line, status, words) {
	while ((status = getline line < path) > 0) {
		if (split(line, words, " ") == 2 && words[1] == "--include") {
			embed(directory "blocks/" words[2] ".lua", directory)
		} else if (line !~ /^ *(--|$)/) {
			gsub(/[\\"]/, "\\\\&", line)
			print "\"" line "\\n\""
		}
	}
	if (status < 0) {
		print path ": can't be read" > "/dev/stderr"
		exit 1
	}
	close(path)
}

BEGIN {
	print "#include \"store/redis/script.h\""
	print "const char *const script_texts[N_SCRIPTS] = {"
	for (i = 1; i < ARGC; i++) {
		name = directory = ARGV[i]
		sub(/[^\/]*$/, "", directory)
		gsub(/^.*\/|\.lua$/, "", name)
		print "[SCRIPT_" toupper(name) "] ="
		embed(ARGV[i], directory)
		print ","
	}
	print "};"
}
