/* Shared by the programs of this directory, which call a corosync library and print each call with its result. */
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CALL(call) printf("%s: %d\n", #call, call)
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Waits up to 10 s for events. */
static inline void wait_for(int fd) {
	struct pollfd it = {.fd = fd, .events = POLLIN};
	printf("events: %s\n", poll(&it, 1, 10000) == 1 ? "yes" : "none");
}

static inline void print_nodes(const char *what, const uint32_t *nodes, size_t count) {
	printf(" %s:", what);
	for (size_t i = 0; i < count; i++)
		printf(" %u", nodes[i]);
}
