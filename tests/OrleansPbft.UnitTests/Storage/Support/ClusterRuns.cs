using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

/// <summary>Cluster runs that produce records for journals.</summary>
internal static class ClusterRuns
{
    /// <summary>
    /// Two view changes with stable checkpoints before, between and after, batches that were prepared and not
    /// committed, and one replica that fetched its state.
    /// </summary>
    public static JournalingCluster ThroughViewChanges(Action<JournalingCluster>? configure = null)
    {
        var cluster = new JournalingCluster();
        configure?.Invoke(cluster);
        cluster.Start();
        var number = 0L;
        cluster.Submit(Make.Ping());
        Put(6);
        cluster.Drop(MessageKind.Commit);
        Put(2); // prepared, but not committed
        cluster.DropVotes();
        Put(1); // only proposed
        cluster.AllowAll();
        ChangeView(primary: 0, view: 1);
        Put(7);
        cluster.Cut.Clear();
        ChangeView(primary: 1, view: 2); // replica 0 comes back; it missed one or two stable checkpoints
        Put(9);
        cluster.Cut.Clear();
        Assert.True(
            cluster.Pass(TimeSpan.FromSeconds(30), () =>
                cluster.Members.All(m =>
                    m.Replica.LastExecuted == cluster.Members[2].Replica.LastExecuted && m.Replica.IsActive
                )
            )
        );
        Put(3);
        return cluster;

        void Put(int times)
        {
            for (var i = 0; i < times; i++)
                cluster.Submit(Make.Put(++number, $"key {number % 5}", valueBytes: 50 + (int)(number * 37 % 400)));
        }

        void ChangeView(int primary, long view)
        {
            cluster.Cut.Add(primary);
            cluster.Submit(Make.Put(++number, "late"));
            Assert.True(
                cluster.Pass(TimeSpan.FromSeconds(30), () =>
                    cluster
                        .Members.Where((_, i) => !cluster.Cut.Contains(i))
                        .All(m => m.Replica.IsActive && m.Replica.View.Number >= view)
                )
            );
        }
    }
}
