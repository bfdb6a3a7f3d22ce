/* Makes each library's calls while a new ring synchronises. The program holds that phase open as a quorum device that doesn't poll. */
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <sys/wait.h>

#include "calls.h"

static votequorum_ring_id_t ring;
static uint32_t members;
static int go[2], ready[2], answers[64], children;

static void on_nodes(votequorum_handle_t h, uint64_t context, votequorum_ring_id_t id, uint32_t count, uint32_t list[]) {
	ring = id;
	members = count;
}

static void on_change(cmap_handle_t h, cmap_track_handle_t track, int32_t event, const char *key, struct cmap_notify_value new,
		      struct cmap_notify_value old, void *data) {
}

/* Forks a child that runs `setup` now and `call` during the synchronisation. Its pipe gets the result, and the value of `number`. */
#define LATER(setup, call) do { \
	int answer[2], result; \
	char byte; \
	if (pipe(answer)) exit(1); \
	if (!fork()) { \
		close(go[1]); \
		if ((setup) != CS_OK || write(ready[1], "", 1) != 1 || read(go[0], &byte, 1)) _exit(1); \
		result = call; \
		dprintf(answer[1], "%s: %d, %d", #call, result, number); \
		_exit(0); \
	} \
	if (read(ready[0], &byte, 1) != 1) exit(1); \
	answers[children++] = answer[0]; \
} while (0)

/* corosync's library refuses a message meanwhile, whereas ringwright queues it. Callers have to retry in any case. */
static int send_message(cpg_handle_t h) {
	struct iovec message = {"x", 1};
	int result;

	while ((result = cpg_mcast_joined(h, CPG_TYPE_AGREED, &message, 1)) == CS_ERR_TRY_AGAIN)
		poll(NULL, 0, 10);
	return result == CS_OK ? cpg_local_get(h, &members) : result;
}

static void prepare_calls(int shuts_down) {
	uint64_t h, other;
	uint32_t type;
	int number = 0;
	char key[CMAP_KEYNAME_MAXLEN + 1], **names, **states;
	struct cpg_name group = {1, "g"}, empty = {1, "e"};
	struct cpg_address list[CPG_MEMBERS_MAX];
	struct cpg_iteration_description_t entry;
	struct corosync_cfg_node_status_v1 status;
	corosync_cfg_node_address_t addresses[8];
	cpg_callbacks_t none = {0};

#define CFG corosync_cfg_initialize(&h, NULL)
	/* The daemon's end would race with the other calls. */
	if (shuts_down) {
		LATER(CFG, corosync_cfg_try_shutdown(h, COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST));
		return;
	}
	LATER(votequorum_initialize(&h, NULL), votequorum_setexpected(h, 3));
	LATER(votequorum_initialize(&h, NULL), votequorum_setvotes(h, 1, 1));
#define CMAP (cmap_initialize(&h), cmap_set_int32(h, "test.number", 7))
	LATER(CMAP, cmap_get_uint32(h, "runtime.members.2.join_count", (uint32_t *)&number));
	LATER(CMAP, cmap_set_string(h, "test.text", "x"));
	LATER(CMAP, cmap_inc(h, "test.number"));
	LATER(CMAP, cmap_delete(h, "test.none"));
	LATER(CMAP, cmap_iter_init(h, "test.", &other));
	LATER((CMAP, cmap_iter_init(h, "test.", &other)), cmap_iter_next(h, other, key, NULL, NULL));
	LATER((CMAP, cmap_iter_init(h, "test.", &other)), cmap_iter_finalize(h, other));
	LATER(CMAP, cmap_track_add(h, "test.none", CMAP_TRACK_ADD, on_change, NULL, &other));
	LATER((CMAP, cmap_track_add(h, "test.none", CMAP_TRACK_ADD, on_change, NULL, &other)), cmap_track_delete(h, other));
	LATER(CFG, corosync_cfg_local_get(h, (unsigned *)&number));
	LATER(CFG, corosync_cfg_get_node_addrs(h, 2, COUNT(addresses), &number, addresses));
	LATER(CFG, corosync_cfg_node_status_get(h, 2, CFG_NODE_STATUS_V1, &status));
	LATER(CFG, corosync_cfg_ring_status_get(h, &names, &states, (unsigned *)&number));
	LATER(CFG, corosync_cfg_kill_node(h, 99, "nobody"));
	LATER(CFG, corosync_cfg_trackstart(h, 0));
	LATER(CFG, corosync_cfg_trackstop(h));
	LATER(CFG, corosync_cfg_replyto_shutdown(h, COROSYNC_CFG_SHUTDOWN_FLAG_YES));
	LATER(CFG, corosync_cfg_reopen_log_files(h));
	LATER(CFG, corosync_cfg_reload_config(h));
#define CPG cpg_initialize(&h, &none)
	LATER(CPG, cpg_join(h, &group));
	LATER((CPG, cpg_join(h, &group)), cpg_leave(h, &group));
	LATER((CPG, cpg_join(h, &group)), send_message(h));
	LATER(CPG, cpg_membership_get(h, &empty, list, &number));
	LATER(CPG, cpg_local_get(h, (unsigned *)&number));
	LATER(CPG, cpg_iteration_initialize(h, CPG_ITERATION_ALL, NULL, &other));
	LATER((CPG, cpg_iteration_initialize(h, CPG_ITERATION_ONE_GROUP, &empty, &other)), cpg_iteration_next(other, &entry));
	LATER((CPG, cpg_iteration_initialize(h, CPG_ITERATION_ALL, NULL, &other)), cpg_iteration_finalize(other));
	LATER(CPG, cpg_finalize(h));
#define QUORUM quorum_initialize(&h, NULL, &type)
	LATER(QUORUM, quorum_getquorate(h, &number));
	LATER(QUORUM, quorum_trackstart(h, CS_TRACK_CHANGES));
	LATER(QUORUM, quorum_trackstop(h));
}

int main(int argc, char **argv) {
	votequorum_callbacks_t callbacks = {NULL, NULL, on_nodes};
	votequorum_handle_t device, late;
	votequorum_ring_id_t old;
	struct votequorum_info info;
	struct pollfd pipes[COUNT(answers)];
	uint64_t h;

	setlinebuf(stdout);
	if (pipe(go) || pipe(ready))
		return 1;
	prepare_calls(argc > 1);
	CALL(votequorum_initialize(&device, &callbacks));
	CALL(votequorum_qdevice_register(device, "device"));
	CALL(votequorum_trackstart(device, 0, CS_TRACK_CHANGES));
	CALL(votequorum_dispatch(device, CS_DISPATCH_ALL));
	CALL(votequorum_qdevice_poll(device, "device", 0, old = ring));
	puts("waiting for node 2");
	while (members < 2 && votequorum_dispatch(device, CS_DISPATCH_ONE) == CS_OK)
		continue;
	/* corosync refuses votequorum_setvotes while it lacks the votes for a quorum, and node 2's votes arrive after the new ring. */
	while (votequorum_getinfo(device, 2, &info) != CS_OK || info.node_votes == 0)
		poll(NULL, 0, 10);
	close(go[1]);

	members = 0;
	CALL(cmap_initialize(&h));
	CALL(corosync_cfg_initialize(&h, NULL));
	CALL(cpg_initialize(&h, NULL));
	CALL(votequorum_initialize(&late, &callbacks));
	CALL(votequorum_trackstart(late, 0, CS_TRACK_CHANGES));
	CALL(votequorum_dispatch(late, CS_DISPATCH_ALL));
	printf("the late client sees %u members\n", members);
	CALL(votequorum_trackstop(late));
	CALL(votequorum_getinfo(late, 1, &info));
	CALL(votequorum_qdevice_register(late, "device"));
	CALL(votequorum_qdevice_register(late, "another"));
	CALL(votequorum_qdevice_master_wins(late, "device", 0));
	CALL(votequorum_qdevice_update(late, "device", "device"));
	CALL(votequorum_qdevice_unregister(late, "another"));
	CALL(votequorum_qdevice_poll(late, "device", 0, old));
	for (int i = 0; i < children; i++)
		pipes[i] = (struct pollfd){.fd = answers[i], .events = POLLIN};
	/* No event shows that a call is being held back, so the calls get some time to be answered early. */
	poll(NULL, 0, 500);
	poll(pipes, children, 0);
	CALL(votequorum_qdevice_poll(late, "device", 0, ring));
	for (int i = 0; i < children; i++) {
		char line[200] = "";

		if (read(answers[i], line, sizeof line - 1) > 0)
			printf("%s %s\n", pipes[i].revents ? "at once" : "afterwards", line);
	}
	puts("done");
	return 0;
}
