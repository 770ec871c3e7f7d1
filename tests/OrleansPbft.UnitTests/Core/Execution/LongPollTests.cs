namespace OrleansPbft.Core.Tests;

/// <summary>A replica keeps a bounded number of reads, until their topic changes or they expire.</summary>
public sealed class LongPollTests
{
    private readonly LongPolls _polls = new(capacity: 4);

    [Fact]
    public void A_read_is_answered_once_and_only_for_its_topics()
    {
        Add(client: 1, number: 1, ["a", "b"]);
        Add(client: 1, number: 1, ["a", "b"]); // a retransmission
        Add(client: 2, number: 2, ["c"]);

        Assert.Equal([1], Take(["a", "b", "d"]));
        Assert.Empty(Take(["b"]));
        Assert.Equal([2], Take(topics: null));
    }

    [Fact]
    public void One_client_gets_half_of_the_capacity_and_expired_reads_release_theirs()
    {
        Assert.Equal([true, true, false], [Add(1, 1, ["a"]), Add(1, 2, ["a"]), Add(1, 3, ["a"])]);
        Assert.Equal([true, true, false], [Add(2, 4, ["a"]), Add(3, 5, ["a"]), Add(4, 6, ["a"])]);

        Assert.True(Add(1, 7, ["a"], after: 2 * TimeLimits.LongPoll));
        Assert.Equal([7], Take(["a"]));
    }

    private bool Add(uint client, long number, string[] topics, TimeSpan after = default) =>
        _polls.TryAdd(new(new(client), number, [], default), topics, default, Make.Noon.Plus(after));

    private long[] Take(string[]? topics) => [.. _polls.Take(topics).Select(static poll => poll.Read.Number)];
}
