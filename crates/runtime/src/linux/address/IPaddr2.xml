<?xml version="1.0"?>
<resource-agent name="IPaddr2" version="1.0">
<version>1.1</version>
<longdesc lang="en">
A floating IPv4 or IPv6 address, held by ringwright itself on a lease: the kernel takes it away when the node that holds it
is stopped, killed or cut off. The parameters are those of the script of this name and two more.
</longdesc>
<shortdesc lang="en">A floating IPv4 or IPv6 address on a lease</shortdesc>
<parameters>
<parameter name="ip" unique="1" required="1">
<shortdesc lang="en">IPv4 or IPv6 address</shortdesc>
<content type="string"/>
</parameter>
<parameter name="nic">
<shortdesc lang="en">Interface; by default that of the route to the address</shortdesc>
<content type="string"/>
</parameter>
<parameter name="cidr_netmask">
<shortdesc lang="en">Bits of the network's prefix; by default those of the route to the address</shortdesc>
<content type="string"/>
</parameter>
<parameter name="broadcast">
<shortdesc lang="en">Broadcast address, + for all host bits set, - for all clear; by default the interface's</shortdesc>
<content type="string"/>
</parameter>
<parameter name="iflabel">
<shortdesc lang="en">Label behind the interface's name, together at most 15 characters</shortdesc>
<content type="string"/>
</parameter>
<parameter name="nodad">
<shortdesc lang="en">IPv6: leave out duplicate address detection</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="noprefixroute">
<shortdesc lang="en">Add no route to the address's network</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="preferred_lft">
<shortdesc lang="en">IPv6: preferred lifetime in seconds</shortdesc>
<content type="string" default="forever"/>
</parameter>
<parameter name="arp_count">
<shortdesc lang="en">Announcements after the start</shortdesc>
<content type="integer" default="5"/>
</parameter>
<parameter name="arp_interval">
<shortdesc lang="en">Time between two announcements, ms</shortdesc>
<content type="integer" default="200"/>
</parameter>
<parameter name="arp_count_refresh">
<shortdesc lang="en">IPv4: announcements at each monitor</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="arp_bg">
<shortdesc lang="en">Whether the start does not wait for all announcements; by default for IPv4 only</shortdesc>
<content type="string"/>
</parameter>
<parameter name="probe_count">
<shortdesc lang="en">IPv4: probes for another owner before the start; ringwright's own</shortdesc>
<content type="integer" default="3"/>
</parameter>
<parameter name="probe_interval">
<shortdesc lang="en">IPv4: time between two probes, ms; ringwright's own</shortdesc>
<content type="integer" default="100"/>
</parameter>
<parameter name="run_arping">
<shortdesc lang="en">Accepted and without effect: another owner is always looked for</shortdesc>
<content type="string"/>
</parameter>
<parameter name="arp_sender">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="string"/>
</parameter>
<parameter name="send_arp_opts">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="string"/>
</parameter>
<parameter name="mac">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="string"/>
</parameter>
<parameter name="clusterip_hash">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="string"/>
</parameter>
<parameter name="flush_routes">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="boolean"/>
</parameter>
<parameter name="lvs_support">
<shortdesc lang="en">Refused unless it is off: only the script can do it</shortdesc>
<content type="boolean"/>
</parameter>
<parameter name="lvs_ipv6_addrlabel">
<shortdesc lang="en">Refused unless it is off: only the script can do it</shortdesc>
<content type="boolean"/>
</parameter>
<parameter name="lvs_ipv6_addrlabel_value">
<shortdesc lang="en">Accepted and without effect</shortdesc>
<content type="string"/>
</parameter>
<parameter name="unique_clone_address">
<shortdesc lang="en">Refused unless it is off: only the script can do it</shortdesc>
<content type="boolean"/>
</parameter>
<parameter name="network_namespace">
<shortdesc lang="en">Refused unless it is off: only the script can do it</shortdesc>
<content type="string"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" depth="0" timeout="20s" interval="10s"/>
<action name="meta-data" timeout="5s"/>
<action name="validate-all" timeout="20s"/>
</actions>
</resource-agent>
