using static OrleansPbft.Core.Tests.TransferTests;

namespace OrleansPbft.Core.Tests;

/// <summary>How fast a state is fetched and served.</summary>
public sealed class TransferPaceTests
{
    /// <summary>On a fast network, a replica pauses between its requests, and does not take that pause for a stall.</summary>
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
