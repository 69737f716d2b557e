/**
 * Alerts about the members, their quorum, and their data. `MEMBERS` selects the members of all clusters. `without (instance, pod,
 * quorate_io_role)` drops the labels that differ between members, which leaves one series for each cluster.
 *
 * An alert with `inCluster` is also in the PrometheusRule that the operator creates for each cluster. If `inCluster` is a
 * function, it returns the fields that differ there.
 */
import { CONTAINER } from "../cluster/model/names.ts";
import { type Alert, MEMBERS, type MonitoredCluster, type Rule } from "./alert.ts";

/**
 * Whether each member answers its scrapes. `MEMBERS` cannot be used here, because every target has the metric `up`, and `MEMBERS`
 * also matches other targets. So a member is recognized by the name of its container, or else by the name of its job, which must
 * not be the operator's.
 */
const UP = `up{container="${CONTAINER}"} or up{job=~".*(etcd|quorate).*", job!="quorate-operator", container!="operator"}`;

export const MEMBER_ALERTS: readonly Alert[] = [
  // The members, their quorum, and replication.
  {
    alert: "QuorateMembersDown",
    severity: "warning",
    for: "20m",
    // Either a member does not answer its scrapes, or the others keep failing to send to some peer, which the label `To` names.
    expr: `
      min without (instance, pod, quorate_io_role) (
        ${UP}
      ) == 0
      or
      count without (To) (
        sum without (instance, pod, quorate_io_role) (rate(etcd_network_peer_sent_failures_total{${MEMBERS}}[2m])) > 0.01
      )`,
    summary: "A member is down, or the other members cannot reach it.",
    description:
      "The cluster keeps serving while a majority of its members is up. Check the member's process and the network between " +
      "the members. Replace the member if its disk is lost.",
    inCluster: missingMember,
  },
  {
    alert: "QuorateInsufficientMembers",
    severity: "critical",
    for: "3m",
    expr: `
      avg without (instance, pod, quorate_io_role) (
        ${UP}
      ) <= 0.5`,
    summary: "Fewer members are up than a quorum needs.",
    description:
      "The cluster accepts no writes and no linearizable reads. Start the missing members again; do not delete any data.",
    inCluster: noMember,
  },
  {
    alert: "QuorateNoLeader",
    severity: "critical",
    for: "1m",
    expr: `etcd_server_has_leader{${MEMBERS}} == 0`,
    summary: "A member has no leader.",
    description:
      "The member rejects linearizable requests. If every member reports this, the cluster has lost its quorum; if only " +
      "one does, it is cut off from the others.",
    inCluster: true,
  },
  {
    alert: "QuorateHighNumberOfLeaderChanges",
    severity: "warning",
    for: "5m",
    // `0 * absent(…)` supplies a 0 while the counter has no series, so that the increase counts from 0 once it appears.
    expr: `
      increase((
        max without (instance, pod, quorate_io_role) (etcd_server_leader_changes_seen_total{${MEMBERS}})
        or 0 * absent(etcd_server_leader_changes_seen_total{${MEMBERS}})
      )[15m:1m]) >= 4`,
    summary: "The leader changed at least four times within 15 minutes.",
    description:
      "Each change fails the writes in progress. Usual causes are a slow disk, too little CPU, a network that loses " +
      "packets, or an election timeout that is too short for the network.",
  },
  {
    alert: "QuorateTargetsMissing",
    severity: "warning",
    for: "15m",
    expr: `
      max without (instance, pod, quorate_io_role) (quorate_members{${MEMBERS}})
        > count without (instance, pod, quorate_io_role) (
          ${UP}
        )`,
    summary: "The cluster has more members than Prometheus scrapes.",
    description:
      "On Kubernetes, a member has no running pod. Elsewhere, a member was added without being monitored: add it to the " +
      "scrape targets.",
  },
  {
    alert: "QuorateFollowerFarBehind",
    severity: "warning",
    for: "10m",
    expr: `max without (instance, pod, quorate_io_role) (quorate_follower_lag_entries{${MEMBERS}}) > 5000`,
    summary: "A member is thousands of entries behind the leader and is not catching up.",
    description:
      "Writes cannot rely on this member. If the leader no longer has the missing entries, it sends a snapshot instead. " +
      "Check the member's disk and network.",
  },
  {
    alert: "QuorateStateTransfersFailing",
    severity: "warning",
    for: "5m",
    expr: `sum without (instance, pod, quorate_io_role) (increase(etcd_network_snapshot_send_failures{${MEMBERS}}[15m])) > 2`,
    summary: "A member that is far behind is not receiving its snapshot.",
    description:
      "The logs of the leader and of the member give the reason: often the member's disk is full, the network fails, or " +
      "another snapshot is still being sent.",
  },

  // Clusters that follow another cluster, and switches between two clusters.
  {
    alert: "QuorateStandbyBehind",
    severity: "warning",
    for: "10m",
    // With `unless … < 60` in place of `>= 60`, the alert also fires if the lag is unknown.
    expr: `
      max without (instance, pod, quorate_io_role, state) (quorate_follow_state{${MEMBERS}, state="following"}) == 1
        unless min without (instance, pod, quorate_io_role) (quorate_follow_lag_seconds{${MEMBERS}}) < 60`,
    summary: "A cluster that follows another one is more than a minute behind.",
    description:
      'If it had to take over now, the latest writes would be lost. "quorate ctl follow status" says why it cannot read ' +
      "the other cluster.",
  },
  {
    alert: "QuorateStandbyDiffers",
    severity: "critical",
    expr: `max without (instance, pod, quorate_io_role, state) (quorate_follow_state{${MEMBERS}, state="diverged"}) == 1`,
    summary: "A standby's data differs from that of the cluster it follows.",
    description:
      "It has stopped following. Check that the other cluster has lost no data, and then recreate this one.",
  },
  {
    alert: "QuorateTwoWriters",
    severity: "critical",
    for: "1m",
    expr: `max without (instance, pod, quorate_io_role, evidence) (quorate_follow_second_writer{${MEMBERS}, evidence="writes"}) == 1`,
    summary: "Two clusters with the same history both take writes.",
    description:
      'Their data is diverging. "quorate ctl follow status" names the other cluster: stop one of the two.',
  },
  {
    alert: "QuorateWriterUnconfirmed",
    severity: "warning",
    for: "10m",
    expr: `max without (instance, pod, quorate_io_role, evidence) (quorate_follow_second_writer{${MEMBERS}, evidence!="writes"}) == 1`,
    summary:
      "A cluster cannot determine whether the cluster at its --follow-endpoints also accepts writes.",
    description:
      '"quorate ctl follow status" says why. Make sure that only one of them is used, and remove the flag if the other ' +
      "cluster is gone for good.",
  },
  {
    alert: "QuorateClusterCutOff",
    severity: "warning",
    for: "10m",
    expr: `max without (instance, pod, quorate_io_role) (quorate_follow_cut_off{${MEMBERS}}) == 1`,
    summary: "A cluster no longer receives changes, usually because another one has taken over.",
    description:
      "It refuses watches and linearizable reads. Move its clients, and delete it or make it follow the cluster that takes " +
      "writes.",
  },

  // Members that are impaired, or whose data is wrong.
  {
    alert: "QuorateMembersDiffer",
    severity: "critical",
    expr:
      `sum without (instance, pod, quorate_io_role) (increase(quorate_integrity_differences_total{${MEMBERS}}[1h])) > 0\n` +
      `or sum without (instance, pod, quorate_io_role, state) (quorate_server_state{${MEMBERS}, state="outvoted"}) > 0`,
    summary: "A comparison found that members hold different data.",
    description:
      "The members' logs name the member that differs from the majority. It serves no data until you replace it, or " +
      "until --corruption-repair has rebuilt it from the others.",
  },
  {
    alert: "QuorateMemberSidelined",
    severity: "critical",
    for: "2m",
    expr: `quorate_integrity_suspended{${MEMBERS}} + quorate_integrity_kept_out{${MEMBERS}} > 0`,
    summary: "A member neither votes nor serves, because its disk does not match the cluster.",
    description:
      "Its disk is empty, is an older copy, or has a different history from the majority. Its log and `quorate ctl doctor` " +
      "say which. Save the disk before you erase it.",
  },
  {
    alert: "QuorateMemberImpaired",
    severity: "warning",
    for: "5m",
    expr: `max without (cause) (quorate_server_impaired{${MEMBERS}}) == 1`,
    summary: "A member is much slower than its peers, and clients avoid it.",
    description:
      "The cluster tolerates one less failure. `quorate ctl doctor` says whether its disk, its network, or its CPU is the " +
      "cause.",
    inCluster: true,
  },
  {
    alert: "QuorateMemberRebuilt",
    severity: "warning",
    expr: `quorate_integrity_rebuilt{${MEMBERS}} == 1`,
    summary: "A member was rebuilt from the other members because its data was damaged.",
    description:
      "The member is serving again. Its log names the damaged file and position. Find the cause, and replace the disk if " +
      "it happens again.",
  },
  {
    alert: "QuorateAlarmCorrupt",
    severity: "critical",
    expr: `max without (instance, pod, quorate_io_role) (quorate_alarm{${MEMBERS}, alarm="CORRUPT"}) == 1`,
    summary:
      "The CORRUPT alarm is raised: a member's data is damaged, or differs from that of the others.",
    description: "All members reject writes. Their logs name the member and the difference.",
  },
];

/**
 * Returns the query for `up` of the cluster's members. It matches the member's container, and, through the empty alternative
 * after `|`, series without the label `container`. That leaves out sidecars, which say nothing about a member.
 */
function upOf({ pods }: MonitoredCluster): string {
  return `up{${pods},container=~"${CONTAINER}|"}`;
}

/**
 * Returns the rule that compares the number of answering members with the spec, because a member without a pod has no series.
 * Returns null for a hibernating cluster, which has no pods.
 */
function missingMember(cluster: MonitoredCluster): Rule | null {
  if (cluster.replicas === 0) return null;
  const count = `sum(max by (pod) (${upOf(cluster)}))`;
  // Without the operator's PodMonitor the series may have other labels, or nothing scrapes the members.
  const answering = cluster.hasPodMonitor ? `(${count} or vector(0))` : count;
  return {
    expr: `${answering} < ${cluster.replicas}`,
    for: "10m",
    summary: "A member is missing or does not answer.",
  };
}

/**
 * Returns the rule that fires when no member answers, or null for a hibernating cluster. The rule requires that a member has
 * answered within the last day. So the rule stays silent while the cluster is created, or if Prometheus may not scrape it.
 */
function noMember(cluster: MonitoredCluster): Rule | null {
  if (cluster.replicas === 0) return null;
  const up = upOf(cluster);
  return {
    expr: `(max(${up}) or vector(0)) == 0 and max(max_over_time(${up}[1d])) == 1`,
    summary: "No member answers.",
  };
}
