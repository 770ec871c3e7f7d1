using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>The real RocksDB on a real disk, also after its files were damaged.</summary>
public sealed class RocksEngineTests : IDisposable
{
    private const int PageBytes = 1500;
    private const int PagesPerBlock = 3; // of RocksDB, which has 4 KiB

    private static readonly Dictionary<PageId, byte[]?> Pages = Make(first: 0, count: 2500);
    private static readonly PageId[] Ids = [.. Pages.Keys.Order()];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-engine-");

    private string State => Path.Combine(_directory.FullName, RocksEngine.DirectoryName);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Pages_are_read_listed_and_deleted_and_a_flush_keeps_that()
    {
        using (var engine = Open())
        {
            engine.Write(Pages);
            Assert.Empty(Missing(engine));
            engine.Write(new Dictionary<PageId, byte[]?> { [Ids[1]] = null });
            engine.Flush();
            // What a kill would leave. Closing it would flush too.
            CopyFiles(State, Path.Combine(_directory.FullName, "killed", RocksEngine.DirectoryName));
        }

        using var again = new RocksEngine(Path.Combine(_directory.FullName, "killed"), isReadOnly: false);
        Assert.Equal([Ids[1]], Missing(again));
        Assert.Equal([Ids[0], Ids[2]], again.List(default, 2));
        Assert.Equal([Ids[2], Ids[3]], again.List(Ids[0], 2));
        Assert.Equal([Ids[2], Ids[3]], again.List(Ids[1], 2));
        Assert.Empty(again.List(Ids[^1], 2));
    }

    [Fact]
    public void A_closed_engine_does_not_open_again()
    {
        var engine = Open();
        engine.Write(Pages);
        engine.Dispose();

        Assert.Null(engine.Read(Ids[0]));
        Assert.Throws<IOException>(engine.Flush);
    }

    [Fact]
    public void A_reader_needs_no_lock_and_changes_nothing()
    {
        using (var early = Open(isReadOnly: true))
            Assert.Null(early.Read(Ids[0]));
        Assert.Empty(_directory.GetFileSystemInfos());
        using (var writer = Open())
        {
            writer.Write(Pages);
            writer.Flush();
            using var beside = Open(isReadOnly: true);
            Assert.Empty(Missing(beside));
        }

        var before = Files();
        using (var reader = Open(isReadOnly: true))
            Assert.Empty(Missing(reader));
        Assert.Equal(before, Files());

        (string, DateTime)[] Files() =>
            [.. Directory.GetFiles(State).Order().Select(static file => (file, File.GetLastWriteTimeUtc(file)))];
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_copy_replaces_the_pages_of_another_directory_and_does_not_follow_later_changes()
    {
        var other = new DirectoryStorage(Path.Combine(_directory.FullName, "other"));
        using (var earlier = other.CreateEngine())
            earlier.Write(Make(first: 5000, count: 1));
        using var engine = Open();
        engine.Write(Pages);

        engine.CopyTo(other);
        engine.Write(new Dictionary<PageId, byte[]?> { [Ids[0]] = null });
        engine.Flush();

        using var copy = other.CreateEngine(isReadOnly: true);
        Assert.Empty(Missing(copy));
        Assert.Equal(Ids, copy.List(default, int.MaxValue));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1, 0)]
    [InlineData(1, 1200)]
    [InlineData(1, 2499)]
    [InlineData(1, 2492)]
    [InlineData(1, 1200, 1210, 1221, 2400)]
    [InlineData(4096, 1200)]
    public void The_write_after_a_failed_read_salvages_all_but_the_bad_blocks(int bytes, params int[] pages)
    {
        Save(Pages);
        foreach (var page in pages)
            Damage(Ids[page], bytes);
        using var engine = Open();
        var unreadable = Missing(engine);
        Assert.All(pages, page => Assert.Contains(Ids[page], unreadable));
        Assert.InRange(unreadable.Length, pages.Length, pages.Length * PagesPerBlock * (bytes == 1 ? 1 : 2));

        engine.Write(Make(first: 5000, count: 1));

        Assert.Equal(unreadable, Missing(engine));
        // A list ends at a bad block, so there is none any more.
        Assert.Equal(Ids.Except(unreadable).Concat(Make(5000, 1).Keys), engine.List(default, int.MaxValue));
        Assert.Equal([State], Directory.GetFileSystemEntries(_directory.FullName));
        engine.Write(unreadable.ToDictionary(static id => id, static id => Pages[id]));
        Assert.Empty(Missing(engine));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_salvage_keeps_what_was_not_flushed_yet()
    {
        Save(Pages.Take(2000).ToDictionary());
        Damage(Ids[7], bytes: 1);
        using var engine = Open();
        engine.Write(Pages.Skip(2000).ToDictionary());
        var unreadable = Missing(engine);

        engine.Flush();

        Assert.Equal(Ids.Except(unreadable), engine.List(default, int.MaxValue));
        Assert.InRange(unreadable.Length, 1, PagesPerBlock);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Writes_go_on_after_a_compaction_has_met_a_bad_block()
    {
        Save(Pages);
        var damaged = Damage(Ids[1200], bytes: 1);
        using var engine = Open();

        // Files that overlap get compacted. Nothing is read, so only that can find the damage.
        await Task.Run(
                () =>
                {
                    while (File.Exists(damaged))
                    {
                        engine.Write(new[] { Ids[0], Ids[^1] }.ToDictionary(static id => id, static id => Pages[id]));
                        engine.Flush();
                    }
                },
                TestContext.Current.CancellationToken
            )
            .InTime();

        Assert.InRange(Missing(engine).Length, 1, PagesPerBlock);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false, true)]
    [InlineData(false, false)]
    [InlineData(true, true)]
    public void A_file_that_is_deleted_or_cut_short_loses_only_its_own_pages(bool isReadOnly, bool isDeleted)
    {
        var first = Pages.Take(1000).ToDictionary();
        Save(first);
        var file = Assert.Single(Directory.GetFiles(State, "*.sst"));
        Save(Pages.Skip(1000).ToDictionary());
        if (isDeleted)
            File.Delete(file);
        else
            File.WriteAllBytes(file, File.ReadAllBytes(file)[..^100]);

        using var engine = Open(isReadOnly);

        Assert.Equal(first.Keys.Order(), Missing(engine));
        if (isReadOnly)
            return;
        engine.Write(first);
        engine.Flush();
        Assert.Empty(Missing(engine));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("MANIFEST-*", "flipped")]
    [InlineData("MANIFEST-*", "zeroed")]
    [InlineData("MANIFEST-*", "deleted")]
    [InlineData("CURRENT", "flipped")]
    [InlineData("CURRENT", "zeroed")]
    [InlineData("CURRENT", "deleted")]
    public void A_damaged_list_of_files_loses_no_page(string name, string how)
    {
        Save(Pages);
        var file = Assert.Single(Directory.GetFiles(State, name));
        var bytes = File.ReadAllBytes(file);
        bytes[^2] ^= 1;
        if (how == "deleted")
            File.Delete(file);
        else
            File.WriteAllBytes(file, how == "zeroed" ? new byte[bytes.Length] : bytes);

        using var engine = Open();

        engine.Flush();
        Assert.Empty(Missing(engine));
    }

    /// <summary>Each case is what a crash leaves after one more step. The directory with all pages is named first.</summary>
    [Theory]
    [InlineData("state", "state.new")]
    [InlineData("state.new", "state.old")]
    [InlineData("state", "state.old")]
    public void A_crash_during_a_salvage_leaves_the_original_or_the_whole_copy(string whole, string other)
    {
        Save(Pages.Take(10).ToDictionary());
        Directory.Move(State, State + ".part");
        Save(Pages);
        Directory.Move(State, State + ".whole");
        Directory.Move(State + ".part", Path.Combine(_directory.FullName, other));
        Directory.Move(State + ".whole", Path.Combine(_directory.FullName, whole));

        using var engine = Open();

        Assert.Empty(Missing(engine));
        Assert.Equal([State], Directory.GetFileSystemEntries(_directory.FullName));
    }

    /// <summary>Makes pages, a hundred for each batch.</summary>
    private static Dictionary<PageId, byte[]?> Make(int first, int count)
    {
        var (random, pages) = (new Random(first), new Dictionary<PageId, byte[]?>());
        for (var i = first; i < first + count; i++)
        {
            var page = new byte[PageBytes];
            random.NextBytes(page);
            pages.Add(new(new(1 + (i / 100)), Digest.Of(page)), page);
        }

        return pages;
    }

    /// <summary>The pages that cannot be read. It asserts that all others are right.</summary>
    private static PageId[] Missing(IStorageEngine engine)
    {
        var read = Ids.Select(id => (Id: id, Page: engine.Read(id))).ToArray();
        Assert.DoesNotContain(read, static one => one.Page is not null && Digest.Of(one.Page) != one.Id.Digest);
        return [.. read.Where(static one => one.Page is null).Select(static one => one.Id)];
    }

    private static void CopyFiles(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var file in Directory.GetFiles(from))
            File.Copy(file, Path.Combine(to, Path.GetFileName(file)));
    }

    private RocksEngine Open(bool isReadOnly = false) => new(_directory.FullName, isReadOnly);

    private void Save(Dictionary<PageId, byte[]?> pages)
    {
        using var engine = Open();
        engine.Write(pages);
        engine.Flush();
    }

    /// <summary>Flips one byte of a page, or zeroes more from its beginning on. Returns the file.</summary>
    private string Damage(PageId id, int bytes)
    {
        var file = Assert.Single(Directory.GetFiles(State, "*.sst"));
        var content = File.ReadAllBytes(file);
        var at = content.AsSpan().IndexOf(Pages[id]);
        if (bytes == 1)
            content[at] ^= 1;
        else
            content.AsSpan(at, bytes).Clear();
        File.WriteAllBytes(file, content);
        return file;
    }
}
