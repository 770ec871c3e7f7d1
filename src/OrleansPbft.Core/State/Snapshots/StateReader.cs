namespace OrleansPbft.Core;

#pragma warning disable RS0030 // The core must do no I/O. This file uses only an exception type of System.IO.

/// <summary>
/// Reads the chunks of <see cref="StateSnapshot.ReadAll"/>, and verifies each before its use. The chunks are the
/// state's header, its range index, and then the contents of each range.
/// </summary>
/// <remarks>Only the range index and one range are in memory at a time, so the state can be larger than memory.</remarks>
internal sealed class StateReader : IDisposable
{
    private readonly IEnumerator<Chunk> _chunks;

    /// <summary>Reads the first chunk, which is the header.</summary>
    /// <exception cref="System.IO.InvalidDataException">The first chunk is not a valid header.</exception>
    public StateReader(IEnumerable<Chunk> chunks)
    {
        _chunks = chunks.GetEnumerator();
        if (
            !_chunks.MoveNext()
            || _chunks.Current.Id.Kind != ChunkKind.Header
            || !StateHeader.TryRead(_chunks.Current.Bytes, out var header)
        )
            throw Invalid("The state does not begin with its header.");
        Header = header;
    }

    /// <summary>
    /// The state's header, against which all other chunks are verified. The reader cannot verify the header itself. The
    /// caller must compare its digest with a checkpoint digest that a quorum has signed.
    /// </summary>
    public StateHeader Header { get; }

    /// <summary>Reads all entries by key, each with the number of its table. Enumerate it once.</summary>
    /// <exception cref="System.IO.InvalidDataException">The chunks are not the whole state that the header describes.</exception>
    public IEnumerable<(int Table, Row Entry)> ReadEntries() =>
        ReadRanges(ReadIndex())
            .SelectMany(static part => part.Rows, static (part, row) => ((int)part.Range.Table, row));

    /// <summary>Replaces the contents of <paramref name="storage"/> with this state.</summary>
    /// <inheritdoc cref="ReadEntries"/>
    public StateSnapshot CopyTo(IStateStorage storage, CheckpointId id)
    {
        var index = ReadIndex();
        return new StateStore(storage).Import(id, Header, index, ReadRanges(index));
    }

    public void Dispose() => _chunks.Dispose();

    private static System.IO.InvalidDataException Invalid(string problem) => new(problem);

    private List<Row>? ReadRows(ChunkId id) =>
        _chunks.MoveNext() && _chunks.Current.Id == id ? Row.DecodeAll(_chunks.Current.Bytes.Span) : null;

    private ImmutableArray<StateRange> ReadIndex() =>
        StateRange.ReadIndex(ReadRows(ChunkId.Index), Header) is { } index
        && _chunks.Current.Bytes.Length == Header.Index.Bytes
            ? index
            : throw Invalid("The index of the state is missing, or does not have its digest.");

    private IEnumerable<(StateRange Range, List<Row> Rows)> ReadRanges(ImmutableArray<StateRange> index)
    {
        foreach (var (number, range) in index.Index())
        {
            var rows = range.Count == 0 ? [] : ReadRows(ChunkId.Range(number));
            yield return (
                range.Verify(rows)
                    ?? throw Invalid(
                        $"The state is damaged or incomplete: part {number + 1} of {index.Length} does not have its digest."
                    ),
                rows!
            );
        }

        if (_chunks.MoveNext())
            throw Invalid("Something follows the last range of the state.");
    }
}
