using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>Reads the chunks of <see cref="StateSnapshot.ReadAll"/>, and verifies each before its use.</summary>
/// <remarks>It keeps one page and the references along its path, so the state can be larger than memory.</remarks>
internal sealed class StateReader : IDisposable
{
    private readonly IEnumerator<Chunk> _chunks;

    /// <summary>Reads the first chunk, which is the header.</summary>
    /// <exception cref="InvalidDataException">It is no header.</exception>
    public StateReader(IEnumerable<Chunk> chunks)
    {
        _chunks = chunks.GetEnumerator();
        if (
            !_chunks.MoveNext()
            || !_chunks.Current.Id.IsHeader
            || !StateHeader.TryRead(_chunks.Current.Bytes, out var header)
        )
            throw new InvalidDataException("The state does not begin with its header.");
        Header = header;
    }

    /// <summary>Names the trees and their roots. The caller compares its digest with a certified one.</summary>
    public StateHeader Header { get; }

    /// <summary>Reads all entries by key, each with the index of its tree. Enumerate it once.</summary>
    /// <exception cref="InvalidDataException">The chunks are not the whole state that the header describes.</exception>
    public IEnumerable<(int Tree, PageEntry Entry)> ReadEntries() =>
        from one in ReadPages()
        where one.Page.IsLeaf
        from index in Enumerable.Range(0, one.Page.Length)
        select (one.Tree, one.Page[index]);

    /// <summary>Copies the whole state into a storage.</summary>
    /// <inheritdoc cref="ReadEntries"/>
    public StateSnapshot CopyTo(IPageStorage storage, CheckpointId id)
    {
        foreach (var (_, page) in ReadPages())
            storage.Write(page.Id, page.Bytes);
        return new(id.Sequence, id.Digest, Header, storage);
    }

    public void Dispose() => _chunks.Dispose();

    private IEnumerable<(int Tree, Page Page)> ReadPages()
    {
        foreach (var (index, tree) in Header.Trees.Index())
        {
            foreach (var page in Page.ReadTree(tree.Root, ReadPage))
                yield return (index, page);
        }

        if (_chunks.MoveNext())
            throw new InvalidDataException("Something follows the last tree of the state.");
    }

    private Page ReadPage(PageId id) =>
        _chunks.MoveNext() && _chunks.Current.Id == id && Page.Read(id, _chunks.Current.Bytes.ToArray()) is { } page
            ? page
            : throw new InvalidDataException($"Page {id} of the state is missing, or does not have its digest.");
}
