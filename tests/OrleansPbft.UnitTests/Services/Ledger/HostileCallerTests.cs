using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>Whatever a caller has put into the ledger, it cannot stall replicas, pry, or mislead a receipt's reader.</summary>
public sealed class HostileCallerTests
{
    private static readonly OperationContext Context = new(default, new(1), new(1), position: 0, seed: 0);

    private readonly LedgerStore _store = LedgerStore.Open(new())!;

    [Fact]
    public void Reading_the_newest_body_is_work_each_time()
    {
        _store.Append(Context, new byte[10_000]);
        _store.BeginRequest();

        for (var i = 0; i < 100; i++)
            _store.ReadBody(0);

        Assert.InRange(_store.BytesVisited, 1_000_000, 1_100_000);
    }

    [Fact]
    public void A_name_with_the_checksum_of_another_does_not_find_its_entries_when_their_bodies_are_dropped()
    {
        _store.Append(Context, new byte[100_000]);
        _store.AppendChange(service: 0, "Vault/alice"u8);
        // A CRC stays the same if its polynomial is added to the text.
        byte[] colliding = [.. "Vault/"u8, 'a' ^ 0xF1, 'l' ^ 0x76, 'i' ^ 0xEC, 'c' ^ 0x05, 'e' ^ 0x01];
        Assert.Equal([0], Find("Vault/alice"u8));
        Assert.Empty(Find(colliding));

        _store.Prune(maxBytes: 0);

        Assert.Empty(Find(colliding));
    }

    [Fact]
    public void A_history_reads_an_entry_once_however_many_of_its_names_have_the_checksum()
    {
        _store.Append(Context, new byte[100]);
        for (var i = 0; i < 1000; i++)
            _store.AppendChange(service: 0, "alice"u8);
        _store.BeginRequest();

        Assert.Empty(Find(['a' ^ 0xF1, 'l' ^ 0x76, 'i' ^ 0xEC, 'c' ^ 0x05, 'e' ^ 0x01]));

        Assert.InRange(_store.BytesVisited, 19_000, 20_000);
    }

    [Fact]
    public void A_tile_with_many_changed_names_is_dropped_in_pieces()
    {
        for (var entry = 0; entry < MerkleLog.TileWidth; entry++)
        {
            _store.Append(Context, new byte[1]);
            for (var i = 0; i < 1000; i++)
                _store.AppendChange(service: 0, "a"u8);
        }

        _store.Prune(long.MaxValue);
        for (var batch = 0; batch < 4; batch++)
        {
            var before = _store.Size;
            _store.Prune(maxBytes: 0);
            Assert.InRange(before - _store.Size, 1, 1_100_000);
        }

        Assert.InRange(_store.Size, 0, 50_000);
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
        _store.FindChanges(service: 0, name, new("", "", long.MaxValue, Limit: 10), long.MaxValue).Indexes;
}
