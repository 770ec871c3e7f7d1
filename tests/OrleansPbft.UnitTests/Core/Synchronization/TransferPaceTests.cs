using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>How fast a state is fetched and served.</summary>
public sealed class TransferPaceTests
{
    /// <summary>A donor gives one peer a limited number of answers in an interval, each of a limited size.</summary>
    [Fact]
    public void A_donor_serves_each_peer_a_limited_number_of_times()
    {
        var donor = Donors()[0];
        var fetch = new FetchChunks(new(Far), [ChunkId.Header(new(Far))], new(3));
        var served = 0;
        while (donor.Step(fetch).Any(static e => e.Kind == EffectKind.Send))
            served++;
        Assert.Equal([IgnoreReason.TooSoon], donor.Ignored);
        Assert.InRange(served, 8, 64);
        donor.Step(fetch with { Sender = new(1) });
        Assert.Single(donor.Sent<Chunks>(1));
        donor.Step(fetch with { Sender = new(0) });
        Assert.Equal([IgnoreReason.UnknownReplica], donor.Ignored);
    }

    /// <summary>
    /// On a fast network, a replica asks no donor more often than the donor answers. Otherwise it would take the
    /// silence for a stall, and start again with the next checkpoint.
    /// </summary>
    [Fact]
    public void No_donor_is_asked_too_often()
    {
        var donors = Donors(operations: 16);
        var behind = Behind(donors);
        var (asked, pauses) = (new Queue<(int To, FetchChunks Fetch)>(Fetches(behind)), 0);
        while (behind.Replica.LastExecuted < new SequenceNumber(Far))
        {
            if (asked.Count == 0)
            {
                Assert.True(++pauses < 20, "The transfer never ends.");
                behind.Tick(behind.Options.StatusInterval);
                foreach (var donor in donors)
                    donor.Tick(behind.Options.StatusInterval);
            }
            else
            {
                var (to, fetch) = asked.Dequeue();
                donors[to].Step(fetch);
                Assert.Empty(donors[to].Ignored);
                var answer = Assert.Single(donors[to].Sent<Chunks>(3));
                behind.Step(answer with { Items = [.. answer.Items.Take(1)] });
            }

            Assert.Empty(behind.Events(ProtocolEventKind.DonorDropped));
            foreach (var next in Fetches(behind))
                asked.Enqueue(next);
        }

        Assert.True(pauses > 0);
    }
}
