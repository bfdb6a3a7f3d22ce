"""The services that `python3 benches/scripts/databases` can test: how each is set up, written to, queried and killed.

A service's files are in /run/db, which is separate on every host.
"""

from pathlib import Path

NODES = (1, 2, 3)
VIP = "192.168.56.70"
DATA = "/run/db/data"
MONITORS = "op monitor interval=5s timeout=30s role=Promoted op monitor interval=6s timeout=30s role=Unpromoted"


class Service:
    # True if a replica has each write before it is acknowledged, so that no acknowledged write may be lost.
    is_synchronous = True
    primaries = 1
    constraints = ("colocation add vip with Promoted db-clone", "order promote db-clone then start vip symmetrical=false",
                   "order demote db-clone then stop vip symmetrical=false")
    # What the cluster's status has to show before a fault.
    ready = ""

    def __init__(self, lab):
        self.lab = lab

    def file(self, host, name, text):
        (self.lab.dir(host) / "run/db" / name).write_text(text)

    def configured(self):
        """Performs the steps that the agent needs after its resource has been created."""


class Pgsql(Service):
    BIN = max(Path("/usr/lib/postgresql").glob("*/bin"), default=Path())
    SETTINGS = "listen_addresses = '*'\nunix_socket_directories = '/run/db'\nwal_keep_size = 64\n"
    ACCESS = ("local all all trust\nlocal replication all reject\nhost replication all {own}/32 reject\n"
              "host replication all 192.168.56.0/24 trust\nhost all all 192.168.56.0/24 trust\n")
    resource = (f"ocf:heartbeat:pgsql pgctl={BIN}/pg_ctl psql={BIN}/psql pgdata={DATA} rep_mode=sync node_list='n1 n2 n3' master_ip={VIP} "
                f"repuser=postgres socketdir=/run/db tmpdir=/run/db/tmp restart_on_promote=false {MONITORS} promotable notify=true")
    kill = f"kill -9 $(head -1 {DATA}/postmaster.pid)"
    write = f"PGCONNECT_TIMEOUT=1 timeout 4 {BIN}/psql -h {VIP} -U postgres -qAtc 'insert into t values({{number}})'"
    rows = f"timeout 9 {BIN}/psql -h {VIP} -U postgres -qAtc 'select i from t'"
    is_primary = f"timeout 3 {BIN}/psql -h /run/db -U postgres -qAtc 'select pg_is_in_recovery()' | grep -x f"
    # The agent only promotes a standby that it has recorded as synchronous, which takes two of the primary's monitors.
    ready = "HS:sync"

    def settings(self, _):
        return self.SETTINGS

    def postgres(self, host, command):
        return self.lab.run(host, f'cd /; su postgres -c "{self.BIN}/{command}"')

    def files(self, host):
        self.file(host, "data/pg_hba.conf", self.ACCESS.format(own=f"192.168.56.{host + 1}"))
        self.file(host, "data/postgresql.conf", self.settings(host))

    def prepare(self):
        for host in NODES:
            self.lab.run(host, "mkdir /run/db/tmp; chown -R postgres /run/db")
        self.postgres(1, f"initdb -D {DATA} -A trust")
        self.files(1)
        control = f"pg_ctl -D {DATA} -w -l /run/db/log"
        self.postgres(1, f"{control} -o '-c synchronous_standby_names=' start")
        self.postgres(1, "psql -h /run/db -c 'create table t(i int)'")
        for host in (2, 3):
            self.postgres(host, f"pg_basebackup -h 192.168.56.2 -D {DATA} -X stream")
            self.files(host)
        self.postgres(1, f"{control} -m fast stop")


class Pgsqlms(Pgsql):
    resource = f"ocf:heartbeat:pgsqlms bindir={Pgsql.BIN} pgdata={DATA} pghost=/run/db {MONITORS} promotable notify=true"
    ready = ""

    def settings(self, host):
        return (f"{self.SETTINGS}synchronous_standby_names = 'ANY 1 (n1,n2,n3)'\nrecovery_target_timeline = 'latest'\n"
                f"primary_conninfo = 'host={VIP} user=postgres application_name=n{host} connect_timeout=3'\n")

    def prepare(self):
        super().prepare()
        for host in NODES:
            self.lab.run(host, f"install -o postgres /dev/null {DATA}/standby.signal")

    def configured(self):
        # A node with the newest data, here any, may become the first primary.
        self.lab.run(1, "PATH=/run/ringwright/control.agents:$PATH OCF_RESOURCE_INSTANCE=db crm_master -N n1 -l forever -v 1001")


class Mariadb(Service):
    # Its semi-synchronous replication becomes asynchronous after a timeout.
    is_synchronous = False
    FILES = f"config=/run/db/my.cnf datadir={DATA} log=/run/db/log pid=/run/mysqld/mysqld.pid socket=/run/mysqld/mysqld.sock"
    CLIENT = f"timeout 4 mariadb --connect-timeout=1 -h {VIP} -u app -N app -e"
    GRANTS = ";\n".join(("flush privileges", "create database app", "create table app.t(i int primary key)", "create user app",
                         # The agent promotes no server that has never had a transaction.
                         "insert into mysql.gtid_slave_pos values (0, 1, 1, 1)",
                         "grant all on app.* to app", "grant all on *.* to copy identified by 'copy'",
                         "grant all on *.* to copy@localhost identified by 'copy';"))
    resource = (f"ocf:heartbeat:mariadb {FILES} node_list='n1 n2 n3' replication_user=copy replication_passwd=copy test_user=copy "
                f"test_passwd=copy {MONITORS} promotable notify=true")
    kill = "pkill -9 -x mysqld_safe; pkill -9 -x mariadbd"
    write = f"{CLIENT} 'insert into t values({{number}})'"
    rows = f"{CLIENT} 'select i from t'"
    is_primary = "timeout 3 mariadb -N -e 'select @@read_only' | grep -x 0"

    def settings(self, host):
        return f"server_id={host}\nlog_bin=bin\nrelay_log=relay\nlog_slave_updates=1\nread_only=1\n"

    def prepare(self):
        for host in NODES:
            common = f"[mysqld]\ndatadir={DATA}\ninnodb_buffer_pool_size=16M\ninnodb_log_file_size=8M\nbinlog_format=row\n"
            self.file(host, "my.cnf", common + self.settings(host))
            options = f"--no-defaults --user=mysql --datadir={DATA} --innodb-log-file-size=8M"
            self.lab.run(host, f"""mkdir /run/mysqld; chown mysql /run/db /run/mysqld; mariadb-install-db {options} --skip-test-db
                echo "{self.GRANTS}" | mariadbd {options} --bootstrap""")


class Galera(Mariadb):
    is_synchronous = True
    primaries = 3
    resource = (f"ocf:heartbeat:galera {Mariadb.FILES} wsrep_cluster_address=gcomm://n1,n2,n3 check_user=copy check_passwd=copy {MONITORS} "
                "promotable promoted-max=3 notify=true")
    constraints = Service.constraints[:1]
    is_primary = "timeout 3 mariadb -N -e 'show status like \"wsrep_ready\"' | grep ON"

    def settings(self, host):
        return ("wsrep_on=ON\nwsrep_provider=/usr/lib/galera/libgalera_smm.so\nwsrep_cluster_address=gcomm://n1,n2,n3\n"
                f"wsrep_node_address=192.168.56.{host + 1}\nwsrep_provider_options=gcache.size=8M\n")


class Redis(Service):
    is_synchronous = False
    resource = f"ocf:heartbeat:redis config=/run/db/redis.conf {MONITORS} promotable notify=true"
    kill = "pkill -9 -x redis-server"
    write = f"timeout 1 redis-cli -e -h {VIP} sadd t {{number}}"
    rows = f"timeout 9 redis-cli -h {VIP} smembers t"
    # Every instance begins as a primary, but without replicas.
    is_primary = "timeout 3 redis-cli info replication | grep -A1 role:master | grep 'slaves:[12]'"

    def prepare(self):
        for host in NODES:
            self.file(host, "redis.conf", "dir /run/db\nprotected-mode no\nlogfile /run/db/log\nrepl-diskless-sync-delay 0\nappendonly yes\n")
            self.lab.run(host, "mkdir /run/redis; chown redis /run/db /run/redis")


class Haproxy(Service):
    """haproxy has no data, and runs only on the host with the floating address."""

    resource = "lsb:haproxy op monitor interval=5s"
    constraints = ("colocation add db with vip", "order vip then db")
    kill = "pkill -9 -x haproxy"
    write = f"curl -fs -m 1 http://{VIP}/{{number}}"
    rows = None
    is_primary = "curl -fs -m 1 http://127.0.0.1"

    def prepare(self):
        for host in NODES:
            self.file(host, "haproxy.cfg", "frontend all\n mode http\n timeout client 5s\n bind :80\n http-request return status 200\n")
            self.lab.run(host, "mount --bind /run/db/haproxy.cfg /etc/haproxy/haproxy.cfg")


SERVICES = {it.__name__.lower(): it for it in (Pgsqlms, Pgsql, Mariadb, Galera, Redis, Haproxy)}
