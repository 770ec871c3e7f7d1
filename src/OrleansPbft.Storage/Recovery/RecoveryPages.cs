using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The pages of an offline task: its sources', read-only, and its own in a temporary directory.</summary>
/// <remarks>A page comes from any source that has it intact, so damage in different places does no harm.</remarks>
internal sealed class RecoveryPages : IPageStorage, IDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-state-");
    private readonly List<IStorageEngine> _sources = [];
    private readonly BufferedPageStorage _own;

    public RecoveryPages() => _own = new(new DirectoryStorage(_temporary.FullName).CreateEngine());

    public void Add(IJournalStorage source) => _sources.Add(source.CreateEngine(isReadOnly: true));

    public byte[]? Read(PageId id) =>
        _own.Read(id)
        ?? _sources
            .Select(source => source.Read(id))
            .FirstOrDefault(page => page is not null && Digest.Of(page) == id.Digest);

    public IReadOnlyList<PageId> List(PageId after, int limit) => _own.List(after, limit);

    public void Write(PageId id, byte[] page) => _own.Write(id, page);

    public void Delete(PageId id) => _own.Delete(id);

    public void Dispose()
    {
        _sources.ForEach(static source => source.Dispose());
        _own.Dispose();
        _temporary.Delete(recursive: true);
    }
}
