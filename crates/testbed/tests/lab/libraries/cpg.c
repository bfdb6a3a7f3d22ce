/* Process groups through libcpg. */
#include <corosync/cpg.h>

#include "calls.h"

static struct cpg_name group = {5, "group"}, second = {6, "second"};
static int messages;

static const char *who(uint32_t pid) {
	return pid == (uint32_t)getpid() ? "we" : "others";
}

static void print(const char *what, const struct cpg_address *list, size_t count) {
	printf(" %s:", what);
	for (size_t i = 0; i < count; i++)
		printf(" %u %s (%u)", list[i].nodeid, who(list[i].pid), list[i].reason);
}

static void deliver(cpg_handle_t h, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data, size_t len) {
	unsigned sum = 0;

	for (size_t i = 0; i < len; i++)
		sum = sum * 31 + ((unsigned char *)data)[i];
	printf("%.*s: %zu bytes, sum %u, from %u, %s\n", (int)name->length, name->value, len, sum, node, who(pid));
	messages++;
}

static void changed(cpg_handle_t h, const struct cpg_name *name, const struct cpg_address *members, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
	printf("%.*s:", (int)name->length, name->value);
	print("members", members, count);
	print("left", left, left_count);
	print("joined", joined, joined_count);
	puts("");
}

static void ring(cpg_handle_t h, struct cpg_ring_id id, uint32_t count, const uint32_t *members) {
	printf("ring of %u", id.nodeid);
	print_nodes("members", members, count);
	puts("");
}

static int send_bytes(cpg_handle_t h, size_t len) {
	static char data[3000000];
	struct iovec vector = {data, len};
	int result;

	for (size_t i = 0; i < len; i++)
		data[i] = (char)(i * 7);
	do
		result = cpg_mcast_joined(h, CPG_TYPE_AGREED, &vector, 1);
	while (result == CS_ERR_TRY_AGAIN);
	return result;
}

/* Dispatches until `count` messages have arrived. */
static void until(cpg_handle_t h, int fd, int count) {
	while (messages < count) {
		struct pollfd it = {.fd = fd, .events = POLLIN};

		if (poll(&it, 1, 10000) != 1 || cpg_dispatch(h, CS_DISPATCH_ALL) != CS_OK) {
			puts("messages are missing");
			exit(1);
		}
	}
}

static void list(cpg_handle_t h, cpg_iteration_type_t type) {
	cpg_iteration_handle_t iteration;
	struct cpg_iteration_description_t it;

	CALL(cpg_iteration_initialize(h, type, &group, &iteration));
	while (cpg_iteration_next(iteration, &it) == CS_OK)
		/* Skips ringwright's own groups. */
		if (strncmp(it.group.value, "ringwright.", 11))
			printf("%.*s %u %s\n", (int)it.group.length, it.group.value, it.nodeid, it.pid ? who(it.pid) : "nobody");
	CALL(cpg_iteration_finalize(iteration));
}

int main(void) {
	cpg_model_v1_data_t v1 = {CPG_MODEL_V1, deliver, changed, ring, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF};
	cpg_callbacks_t callbacks = {deliver, changed};
	struct cpg_address members[CPG_MEMBERS_MAX];
	cpg_handle_t h, other;
	unsigned id = 0;
	int count = 0, fd;
	uint32_t size = 0;

	CALL(cpg_model_initialize(&h, CPG_MODEL_V1, (cpg_model_data_t *)&v1, NULL));
	CALL(cpg_initialize(&other, &callbacks));
	CALL(cpg_fd_get(h, &fd));
	CALL(cpg_local_get(h, &id));
	CALL(cpg_max_atomic_msgsize_get(h, &size));
	printf("node %u, %u bytes at once\n", id, size);
	CALL(send_bytes(h, 5));
	CALL(cpg_leave(h, &group));
	CALL(cpg_join(h, &group));
	CALL(send_bytes(h, 6));
	until(h, fd, 1);
	CALL(cpg_join(h, &group));
	CALL(cpg_join(h, &second));
	CALL(cpg_join(other, &group));
	CALL(cpg_membership_get(h, &group, members, &count));
	print("members", members, count);
	puts("");
	list(h, CPG_ITERATION_NAME_ONLY);
	list(h, CPG_ITERATION_ONE_GROUP);
	list(h, CPG_ITERATION_ALL);
	for (size_t len = 1; len < 3000000; len = len * 9 + 1)
		CALL(send_bytes(h, len));
	until(h, fd, 9);
	CALL(cpg_leave(h, &group));
	wait_for(fd);
	CALL(cpg_dispatch(h, CS_DISPATCH_ONE));
	CALL(cpg_leave(h, &group));
	CALL(cpg_join(h, &group));
	CALL(cpg_join(h, &second));
	CALL(send_bytes(h, 5));
	CALL(cpg_finalize(h));
	CALL(cpg_finalize(other));
	return 0;
}
