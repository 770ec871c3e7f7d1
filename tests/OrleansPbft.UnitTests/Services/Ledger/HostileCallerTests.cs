using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>Whatever a caller has put into the ledger, it cannot stall replicas, pry, or mislead a receipt's reader.</summary>
public sealed class HostileCallerTests
{
    private static readonly OperationContext Context = new(
        default,
        new(1),
        new(1),
        Position: 0,
        Seed: 0,
        FormatVersions.Newest
    );

    private readonly LedgerStore _store = LedgerStore.Open(new())!;

    [Fact]
    public void Every_read_of_the_newest_body_counts_as_work()
    {
        _store.Append(Context, new byte[10_000]);
        _store.BeginRequest();

        for (var i = 0; i < 100; i++)
            _store.ReadBody(0);

        Assert.InRange(_store.BytesVisited, 1_000_000, 1_100_000);
    }

    [Fact]
    public void A_name_with_a_colliding_checksum_does_not_find_entries_whose_bodies_were_dropped()
    {
        _store.Append(Context, new byte[100_000]);
        _store.AppendChange("Vault/alice"u8);
        // A CRC stays the same if its polynomial is added to the text.
        byte[] colliding = [.. "Vault/"u8, 'a' ^ 0xF1, 'l' ^ 0x76, 'i' ^ 0xEC, 'c' ^ 0x05, 'e' ^ 0x01];
        Assert.Equal([0], Find("Vault/alice"u8));
        Assert.Empty(Find(colliding));

        _store.Prune(maxBytes: 0);

        Assert.Empty(Find(colliding));
    }

    [Theory]
    [InlineData("\u202E", @"\u202E")] // right-to-left override
    [InlineData("\u200B", @"\u200B")] // zero-width space
    [InlineData("ä", "ä")]
    public void A_receipt_shows_the_invisible_characters_of_a_call(string character, string shown)
    {
        var deposit = $$"""{"grain":"Account","key":"a{{character}}","call":"Deposit","args":[10]}""";

        var ofGrain = new LedgerCall(GrainCall.Service, Encoding.UTF8.GetBytes(deposit), default);
        var ofStore = new LedgerCall(nameof(KeyValueStore), KeyValueOperation.Get($"a{character}"), default);

        Assert.Equal($"Account[\"a{shown}\"].Deposit(10)", ofGrain.OperationText);
        Assert.Equal($"get \"a{shown}\"", ofStore.OperationText);
    }

    private long[] Find(ReadOnlySpan<byte> name) =>
        _store.FindChanges(name, new("", long.MaxValue, Limit: 10), long.MaxValue).Indexes;
}
