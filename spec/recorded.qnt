/// The rules without guidance. A recorded run of the simulator is a list of these actions. Each must be enabled.
module recorded {
  import pbft.* from "./pbft"

  var cluster: Cluster

  action begin(faulty: Set[int]): bool = all { faulty.size() <= F, cluster' = newCluster(faulty) }

  action take(id: int, a: Action): bool =
    val outcome = cluster.outcomeOf(cluster.replicas.get(id), a)
    all { outcome != Refused, cluster' = cluster.apply(outcome) }
}
