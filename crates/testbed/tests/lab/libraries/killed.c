/* Kills a client before its first system call, the next one after it, the next before its second, and so on, until one ends by itself.
 * The daemon learns of shared memory only through system calls, so these are all the points that it can tell apart. Meanwhile this
 * process stays in the clients' group: it must get only whole messages, and see each client leave that has joined. */
#include <assert.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <signal.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

#include "calls.h"

#define MUST(call) \
	for (cs_error_t result; (result = (call)) != CS_OK;) \
		assert(result == CS_ERR_TRY_AGAIN)

static struct cpg_name group = {6, "killed"};
static char payload[3000];
static struct iovec message = {payload, sizeof payload};
static size_t members, joins, leaves, own;

static void deliver(cpg_handle_t h, const struct cpg_name *name, uint32_t node, uint32_t pid, void *data, size_t len) {
	assert(len == sizeof payload && !memcmp(data, payload, len));
	own += pid == (uint32_t)getpid();
}

static void changed(cpg_handle_t h, const struct cpg_name *name, const struct cpg_address *all, size_t count,
		    const struct cpg_address *left, size_t left_count, const struct cpg_address *joined, size_t joined_count) {
	members = count;
	joins += joined_count;
	leaves += left_count;
}

static cpg_handle_t join(void) {
	cpg_callbacks_t callbacks = {deliver, changed};
	cpg_handle_t h;

	MUST(cpg_initialize(&h, &callbacks));
	MUST(cpg_join(h, &group));
	return h;
}

static void round_trip(cpg_handle_t h) {
	MUST(cpg_mcast_joined(h, CPG_TYPE_AGREED, &message, 1));
	for (own = 0; !own;)
		MUST(cpg_dispatch(h, CS_DISPATCH_ONE));
}

static void use_cpg(void) {
	cpg_handle_t h = join();
	cpg_iteration_handle_t iteration;

	round_trip(h);
	MUST(cpg_iteration_initialize(h, CPG_ITERATION_ALL, NULL, &iteration));
	MUST(cpg_leave(h, &group));
	MUST(cpg_finalize(h));
}

static void notified(cmap_handle_t h, cmap_track_handle_t track, int32_t event, const char *key, struct cmap_notify_value new,
		     struct cmap_notify_value old, void *data) {
}

static void use_cmap(void) {
	cmap_track_handle_t track;
	cmap_handle_t h;

	MUST(cmap_initialize(&h));
	MUST(cmap_track_add(h, "killed", CMAP_TRACK_ADD | CMAP_TRACK_MODIFY, notified, NULL, &track));
	MUST(cmap_set_uint32(h, "killed", getpid()));
	MUST(cmap_dispatch(h, CS_DISPATCH_ONE));
	MUST(cmap_delete(h, "killed"));
	MUST(cmap_finalize(h));
}

/* Runs a client until it has entered or left system calls `stops` times; returns false if it has ended before. */
static int kill_after(void (*client)(void), int stops) {
	pid_t child = fork();
	int status;

	if (!child) {
		assert(!ptrace(PTRACE_TRACEME, 0, 0, 0));
		raise(SIGSTOP);
		client();
		_exit(0);
	}
	while (waitpid(child, &status, 0) == child && WIFSTOPPED(status)) {
		assert(WSTOPSIG(status) == SIGSTOP || WSTOPSIG(status) == SIGTRAP);
		if (stops-- > 0)
			ptrace(PTRACE_SYSCALL, child, 0, 0);
		else
			kill(child, SIGKILL);
	}
	assert(WIFSIGNALED(status) || WEXITSTATUS(status) == 0);
	return WIFSIGNALED(status);
}

int main(void) {
	void (*clients[])(void) = {use_cpg, use_cmap};
	int killed = 0;

	memset(payload, 'x', sizeof payload);
	cpg_handle_t h = join();
	for (size_t i = 0; i < COUNT(clients); i++)
		for (int stops = 0; kill_after(clients[i], stops); stops++, killed++)
			MUST(cpg_dispatch(h, CS_DISPATCH_ALL));
	round_trip(h);
	while (members > 1)
		MUST(cpg_dispatch(h, CS_DISPATCH_ONE));
	printf("%d clients killed, %zu of them after joining\n", killed, joins - 2);
	assert(joins > 2 && leaves == joins - 1);
	MUST(cpg_finalize(h));
	return 0;
}
