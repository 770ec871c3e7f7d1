using OrleansPbft.Core;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// Two correct replicas must agree on session keys again without an operator. The clock of replica 1 was set back by 20
/// s, which is allowed, and the replica restarts twice in a row.
/// </summary>
public sealed class SessionKeyRecoveryTests
{
    /// <param name="isLost">
    /// Whether messages between replicas 0 and 1 are lost from the second restart until replica 0 has replaced its key.
    /// False is the control.
    /// </param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Replicas_agree_on_session_keys_soon_after_the_network_heals(bool isLost)
    {
        using var cluster = new MacCluster();
        var random = new Random(1);
        cluster.Time.Advance(TimeSpan.FromMinutes(50));
        cluster.Replicas[1].Restart(); // all replicas learn the generation of its session key, called X below
        cluster.Deliver();
        cluster.Time.Advance(TimeSpan.FromSeconds(1));
        cluster.Replicas[1].Time.Offset = TimeSpan.FromSeconds(-20);

        // 1. Replica 1 restarts, learns of generation X, and announces X + 1. Only replica 0 receives that announcement
        // before replica 1 stops again.
        cluster.Passes = static sent => Are(sent, 0, 1);
        cluster.Replicas[1].Restart();
        cluster.Deliver();
        cluster.Time.Advance(TimeSpan.FromSeconds(1));

        // 2. Replica 1 restarts, learns of generation X again, and makes a different key with the same generation X +
        // 1.
        cluster.Passes = sent => !isLost || !Are(sent, 0, 1);
        cluster.Replicas[1].Restart();
        cluster.Deliver();
        cluster.Time.Advance(TimeSpan.FromMinutes(10));

        // 3. Replica 0 replaces its key, which is an hour old, and tells all others. From now on everything arrives.
        cluster.Passes = static _ => true;
        var (now, last, refused) = (0, 0, 0);
        while (now < 4_000_000 && now < last + 60_000)
        {
            for (var i = 0; i < 4; i++)
            {
                cluster.Replicas[i].Rejected.Clear();
                cluster.Replicas[i].Inputs.Clear();
                if (random.Next(2) == 0)
                    continue; // the replicas do not send in step
                cluster.Replicas[i].Outgoing.Send(ReplicaSet.FirstN(4).Without(new(i)), MacCluster.StatusOf(i));
                cluster.Replicas[i].Outgoing.Flush();
                cluster.Deliver();
            }

            cluster.Log.Clear();
            var bad = cluster.Replicas.Sum(static replica =>
                replica.Rejected.Count(static reason => reason == RejectReason.BadMac)
            );
            refused += bad;
            if (bad > 0)
                last = now;
            var pause = random.Next(1, 500);
            cluster.Time.Advance(TimeSpan.FromMilliseconds(pause));
            now += pause;
        }

        Assert.True(
            last < 60_000,
            $"for {last / 60_000} min, {refused} envelopes refused with BadMac, for which a port disconnects its peer after 64"
        );
    }

    private static bool Are(MacCluster.Sent sent, int one, int other) =>
        !sent.From.IsClient
        && !sent.To.IsClient
        && (sent.From.Replica.Index, sent.To.Replica.Index) is var link
        && (link == (one, other) || link == (other, one));
}
