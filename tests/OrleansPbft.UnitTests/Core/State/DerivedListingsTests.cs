using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>Scans, sizes and checkpoints have exactly the listings that follow from the metadata, in whichever layer that is.</summary>
public sealed class DerivedListingsTests
{
    private const int RangeBytes = 2048;

    private readonly TestStorage _storage = new();
    private readonly StateStore _store;
    private readonly StateBuffer _buffer;
    private readonly StateTable _table;
    private Dictionary<string, string?[]> _terms = [];

    public DerivedListingsTests()
    {
        _store = new(_storage);
        _buffer = new(StateSnapshot.Empty([DerivedListings.Table, "other"], _storage));
        _table = new(_buffer.Tables[0]);
    }

    private string[] Expected =>
        [
            .. _terms
                .SelectMany(static grain =>
                    grain.Value.Select((term, index) => term is null ? null : $"{index}/{term}{grain.Key}")
                )
                .OfType<string>()
                .Order(StringComparer.Ordinal),
        ];

    /// <param name="scanEvery">Rare scans begin with changes in all layers. Frequent ones catch up with a few.</param>
    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 7)]
    [InlineData(3, 90)]
    public void Random_changes_give_the_listings_of_the_model(int seed, int scanEvery)
    {
        var random = new Random(seed);
        var (savepoint, saved) = (_table.Save(), _terms.ToDictionary());
        for (var step = 0; step < 2500; step++)
        {
            var choice = random.Next(100);
            if (choice < 80)
            {
                Write($"k/{random.Next(40)}", random.Next(6) == 0 ? null : [Term(), Term()], random.Next(3) > 0);
            }
            else if (choice < 86)
            {
                _table.RollbackTo(savepoint);
                _terms = saved.ToDictionary();
            }
            else
            {
                if (choice >= 90)
                    _table.CommitTo(_buffer.Tables[0]);
                if (choice >= 96)
                    AdvanceCheckpoint(saves: random.Next(2) == 0);
                (savepoint, saved) = (_table.Save(), _terms.ToDictionary());
            }

            Assert.Equal(_terms.Count + Expected.Length, _table.Count);
            if (random.Next(scanEvery) > 0)
                continue;
            var (index, isDescending) = ($"{random.Next(2)}/", random.Next(2) == 0);
            var expected = Expected.Where(listing => listing.StartsWith(index, StringComparison.Ordinal));
            Assert.Equal(isDescending ? expected.Reverse() : expected, Scan(_table, index, isDescending));
            Assert.Equal(_terms.Count, _table.Rows.Count());
        }

        Assert.InRange(_buffer.Checkpoint.Sequence.Value, 30, 100);

        string? Term() => random.Next(5) == 0 ? null : new((char)('a' + random.Next(3)), random.Next(2) == 0 ? 1 : 40);
    }

    [Fact]
    public void The_scans_of_a_table_with_pending_writes_follow_it_to_the_next_checkpoint()
    {
        Write("a", ["x"], isJoined: true);
        _table.CommitTo(_buffer.Tables[0]);
        var builder = Seal();
        Write("b", ["y"], isJoined: true);
        Assert.Equal(["0/xa", "0/yb"], Scan(_table));
        var freed = _storage.Current;

        _buffer.MoveTo(builder.Build(builder.Previous.Rows));
        Assert.True(_store.Save(_buffer.Checkpoint));
        _storage.Retain([]);

        Assert.NotSame(freed, _storage.Current);
        Assert.Equal(["0/xa", "0/yb"], Scan(_table));
    }

    [Fact]
    public void Listings_weigh_as_much_as_written_rows_unless_they_stay()
    {
        Write("a", ["x"], isJoined: true);
        var first = _table.WrittenWeight;
        _table.CommitTo(_buffer.Tables[0]);
        var row = _table.Get("T/a"u8)!.Value;
        var listing = Assert.Single(DerivedListings.Of(new RowChange(Row.Removal(row.KeySpan), row))).After;

        Assert.Equal(row.Size + listing.Size, _table.Size);
        Assert.Equal(_table.Size + (2 * StateRange.RowWeight), first);
        Assert.Equal(first, _buffer.ChangedWeight);
        Assert.Equal(default, DerivedListings.Measure(new(row, new(row.KeySpan, version: 9, row.Value.Span))));
    }

    [Fact]
    public void A_rollback_leaves_no_weight()
    {
        var savepoint = _table.Save();
        Write("a", ["x"], isJoined: true);
        Write("a", ["y", "z"], isJoined: false);

        _table.RollbackTo(savepoint);

        Assert.Equal((0, 0), (_table.WrittenWeight, _table.Size));
    }

    [Fact]
    public void The_rows_of_another_table_derive_nothing()
    {
        Write("a", ["x"], isJoined: true);
        var other = new StateTable(_buffer.Tables[1]);
        other.Apply(_table.Get("T/a"u8)!.Value);
        other.Set(DerivedListings.Prefix, "own"u8);
        other.CommitTo(_buffer.Tables[1]);

        var state = Seal().Build(_buffer.Checkpoint.Rows);

        Assert.Equal(other.Rows, state.Rows.Scan(1, KeyRange.All), static (left, right) => left.IsSameAs(right));
        Assert.Equal(2, state.Header.Tables[1].Count);
    }

    [Fact]
    public void Any_beginning_of_metadata_gives_only_its_whole_terms()
    {
        var metadata = Metadata(["x", new('y', 40)]);

        var counts = Enumerable
            .Range(0, metadata.Length)
            .Select(length => new Row("~meta/T/a"u8, 0, metadata.AsSpan(0, length)))
            .Select(static row => DerivedListings.Measure(new(Row.Removal(row.KeySpan), row)).Count);

        Assert.Equal([0, 1, 2], counts.Distinct());
    }

    private static string[] Scan(StateTable table, string prefix = "", bool isDescending = false) =>
        [
            .. table
                .Scan(KeyRange.OfPrefix([.. DerivedListings.Prefix, .. Make.Bytes(prefix)]), isDescending)
                .Select(static row => Encoding.UTF8.GetString(row.KeySpan[DerivedListings.Prefix.Length..])),
        ];

    private static byte[] Metadata(string?[] terms) =>
        [
            (byte)(0x81 + terms.Count(static term => term is not null)),
            .. terms.SelectMany(static (term, index) => term is null ? [] : Text($"#{index}").Concat(Text(term))),
            .. Text("history"),
            .. Text("#0"),
        ];

    private static byte[] Text(string text) =>
        text.Length < 32
            ? [(byte)(0xA0 + text.Length), .. Make.Bytes(text)]
            : [0xD9, (byte)text.Length, .. Make.Bytes(text)];

    /// <summary>Writes the new row first, so that for a moment two rows have the metadata.</summary>
    private void Write(string key, string?[]? terms, bool isJoined)
    {
        var (joined, separate) = (Make.Bytes($"T/{key}"), Make.Bytes($"~meta/T/{key}"));
        _terms.Remove(key);
        if (terms is not null)
        {
            _terms[key] = terms;
            _table.Set(
                isJoined ? joined : separate,
                isJoined ? JoinedRow.TryJoin([0x80], Metadata(terms)) : Metadata(terms)
            );
        }

        if (terms is null || !isJoined)
            _table.Apply(Row.Removal(joined));
        if (terms is null || isJoined)
            _table.Apply(Row.Removal(separate));
    }

    private CheckpointBuilder Seal() => _buffer.Seal(_buffer.Checkpoint.Sequence.Next, Make.Noon, default, RangeBytes);

    /// <summary>Seals an interval, or completes the sealed one. Its change set must give a lagging replica the same digest.</summary>
    private void AdvanceCheckpoint(bool saves)
    {
        if (_buffer.Sealed is not { } builder)
        {
            var state = Seal().Build(_buffer.Checkpoint.Rows);
            state.Verify();
            Assert.Equal(Expected, Scan(state.OpenTables()[0]));
            Assert.Equal(_table.Size, state.Ranges.Sum(static range => range.Size));
            return;
        }

        var next = builder.Build(builder.Previous.Rows);
        var lagging = new StateBuffer(builder.Previous);
        foreach (var row in next.Unsaved!.Value.Changes.Tables.SelectMany(static table => table.Rows))
            lagging.Tables[0].Apply(row, isOfChangeSet: true);
        Assert.Equal(next.Id, lagging.TakeSnapshot(next.Sequence, Make.Noon, default, RangeBytes).Id);
        _buffer.MoveTo(next);
        Assert.True(!saves || _store.Save(next));
    }
}
