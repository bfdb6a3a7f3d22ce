/* A process that loads a corosync node through libcpg, as corosync's cpgbench does: joins a group, waits for a ring of
 * NODES, then sends messages of each SIZE for SECONDS as fast as they are accepted, while another thread counts its own that
 * are delivered to it; then at half that rate, to measure the time from sending to delivery. Writes 'size messages
 * seconds median p99', a line each, the last two in microseconds. Usage: client NODES SECONDS SIZE... */
#include <corosync/cpg.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define PAYLOAD_MAX (1 << 20)
#define TIMES_MAX (1 << 22)
#define DRAIN_SECONDS_MAX 120

static volatile unsigned long delivered;
static volatile size_t ring;
static unsigned me;
/* when each message was sent, and how long its delivery took, s */
static double *sent_at, *took;

static double now(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

static void deliver(cpg_handle_t h, const struct cpg_name *g, uint32_t node, uint32_t pid, void *msg, size_t len)
{
	(void)h, (void)g, (void)msg, (void)len;
	if (node != me || pid != (uint32_t)getpid())
		return;
	if (sent_at && delivered < TIMES_MAX)
		took[delivered] = now() - sent_at[delivered];
	delivered++;
}

static void confchg(cpg_handle_t h, const struct cpg_name *g, const struct cpg_address *m, size_t n,
		    const struct cpg_address *l, size_t nl, const struct cpg_address *j, size_t nj)
{
	(void)h, (void)g, (void)m, (void)n, (void)l, (void)nl, (void)j, (void)nj;
}

static void ring_changed(cpg_handle_t h, struct cpg_ring_id id, uint32_t n, const uint32_t *members)
{
	(void)h, (void)id, (void)members;
	ring = n;
}

static void *dispatch(void *handle)
{
	cpg_dispatch(*(cpg_handle_t *)handle, CS_DISPATCH_BLOCKING);
	return NULL;
}

/* A daemon that has just started accepts no clients yet. */
static cs_error_t connect_and_join(cpg_handle_t *handle, const struct cpg_name *group)
{
	cpg_model_v1_data_t model = {
		.model = CPG_MODEL_V1, .cpg_deliver_fn = deliver, .cpg_confchg_fn = confchg,
		.cpg_totem_confchg_fn = ring_changed, .flags = CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF,
	};
	cs_error_t result = CS_ERR_TRY_AGAIN;
	for (int i = 0; i < 600 && result != CS_OK; i++, usleep(50000))
		result = cpg_model_initialize(handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, NULL);
	for (int i = 0; i < 600 && result == CS_OK; i++, usleep(50000)) {
		result = cpg_join(*handle, group);
		if (result != CS_ERR_TRY_AGAIN)
			break;
		result = CS_OK;
	}
	return result;
}

/* Sends for a while: as fast as possible, or RATE messages per second in bursts a millisecond apart.
 * Then waits for the last delivery, which would otherwise be taken for a message of the next measurement. */
static int send_for(cpg_handle_t handle, struct iovec *iov, double seconds, double rate)
{
	/* wait for the other senders' messages of the previous size */
	sleep(1);
	delivered = 0;
	double start = now(), burst = start;
	unsigned long sent = 0;
	while (now() < start + seconds || sent == 0) {
		if (rate > 0 && (sent >= (now() - start) * rate || sent >= TIMES_MAX)) {
			usleep(1000);
			burst = now();
			continue;
		}
		/* the time that a message waits for room in the daemon's queue counts, too */
		if (rate > 0)
			sent_at[sent] = start + sent / rate > burst ? start + sent / rate : burst;
		cs_error_t result = cpg_mcast_joined(handle, CPG_TYPE_AGREED, iov, 1);
		if (result == CS_OK)
			sent++;
		else if (result != CS_ERR_TRY_AGAIN)
			return 0;
	}
	while (delivered < sent && now() < start + seconds + DRAIN_SECONDS_MAX)
		usleep(1000);
	return delivered == sent;
}

static int ascending(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;
	return (x > y) - (x < y);
}

int main(int argc, char **argv)
{
	if (argc < 4)
		return 2;
	size_t nodes = strtoul(argv[1], NULL, 10);
	double seconds = strtod(argv[2], NULL);
	struct cpg_name group = { .length = 5, .value = "bench" };
	cpg_handle_t handle;
	pthread_t thread;
	if (connect_and_join(&handle, &group) != CS_OK || cpg_local_get(handle, &me) != CS_OK ||
	    pthread_create(&thread, NULL, dispatch, &handle) != 0)
		return 1;
	for (int i = 0; i < 1200 && ring != nodes; i++)
		usleep(50000);
	if (ring != nodes)
		return 1;
	char *payload = calloc(1, PAYLOAD_MAX);
	double *times = calloc(2 * TIMES_MAX, sizeof(double));
	took = times + TIMES_MAX;
	for (int i = 3; i < argc; i++) {
		struct iovec iov = { .iov_base = payload, .iov_len = strtoul(argv[i], NULL, 10) };
		sent_at = NULL;
		double start = now() + 1;
		if (!send_for(handle, &iov, seconds, 0))
			return 1;
		unsigned long count = delivered;
		double whole = now() - start;
		sent_at = times;
		if (!send_for(handle, &iov, seconds, count / whole / 2))
			return 1;
		unsigned long timed = delivered < TIMES_MAX ? delivered : TIMES_MAX;
		qsort(took, timed, sizeof(double), ascending);
		double median = timed ? took[timed / 2] : 0, p99 = timed ? took[timed * 99 / 100] : 0;
		printf("%s %lu %.6f %.0f %.0f\n", argv[i], count, whole, median * 1e6, p99 * 1e6);
		fflush(stdout);
	}
	return 0;
}
