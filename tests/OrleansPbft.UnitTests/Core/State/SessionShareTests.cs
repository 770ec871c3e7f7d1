using System.Buffers;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>One organisation cannot keep the others from beginning sessions, however many keys it allows.</summary>
public sealed class SessionShareTests
{
    private const int Faulty = 1;
    private const int Correct = 2;
    private const int Alice = 3;

    // Each of the two organisations gets 32 sessions. A client may have 8, and all clients that one organisation has
    // allowed may have 24 together.
    private static readonly ProtocolOptions Options = new() { Cluster = new(4), MaxSessions = 64 };

    private readonly ClientRegister _list = new([(Make.Client(Faulty), "faulty"), (Make.Client(Correct), "correct")])
    {
        RequiresConsent = false,
    };
    private SessionTable _table = new(Options);
    private int _sessions;

    [Fact]
    public void The_keys_of_one_organisation_leave_the_share_of_another_free()
    {
        Assert.Equal(24, Enumerable.Range(100, 20).Sum(key => OpenAll(Allow(key, by: Faulty))));

        Assert.Equal(8, OpenAll(Faulty));
        Assert.Equal(8, OpenAll(Correct));
        Assert.Equal(8, OpenAll(Allow(Alice, by: Correct)));
    }

    [Fact]
    public void Sessions_of_removed_keys_still_count_after_a_state_transfer()
    {
        foreach (var key in Enumerable.Range(100, 3))
        {
            Assert.Equal(8, OpenAll(Allow(key, by: Faulty)));
            Change(new RemoveClient($"{Make.Client(key)}"), by: Faulty);
        }

        _table = SessionTable.From(_table.State.Copy(), Options)!;

        Assert.Equal(0, OpenAll(Allow(200, by: Faulty)));
    }

    [Fact]
    public void Sessions_free_their_share_after_their_retention()
    {
        Assert.Equal(24, Enumerable.Range(100, 4).Sum(key => OpenAll(Allow(key, by: Faulty))));

        _table.Expire(Make.Session().Expiry.Plus(Options.MaxSessionLifetime / 2));

        Assert.Equal(8, OpenAll(Allow(200, by: Faulty)));
    }

    /// <summary>Begins sessions until there is no room, and returns how many.</summary>
    private int OpenAll(int client)
    {
        var opened = 0;
        for (; _table.TryOpen(Make.Id(1, ++_sessions, client), _list) is { } session; opened++)
            _table.Record(session, new(1, new(1), default, ReadOnlyMemory<byte>.Empty));
        return opened;
    }

    private int Allow(int client, int by)
    {
        Change(new AllowClient($"{Make.Client(client)}", $"key-{client}"), by);
        return client;
    }

    private void Change(ClientCommand command, int by) =>
        _list.Apply(
            command.Encode(),
            new(Make.Client(by), Make.Noon, new(1), 0, 0, FormatVersions.Newest),
            new ArrayBufferWriter<byte>()
        );
}
