using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Ledger;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>An audit copies the ledger, and notices if it has done anything but grow.</summary>
/// <remarks>
/// A read whose answers are late falls back to an ordered request, which adds a ledger entry. So no test can know the
/// ledger's size in advance. Only the reader's key may see that entry's body, so all clients of the shared silo have one key.
/// </remarks>
public sealed class AuditTests(SingleKeyLedgerSilo silo) : IClassFixture<SingleKeyLedgerSilo>
{
    private const int BundledLeafBytes = 67;

    private readonly string _folder = silo.NewPath();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string Checkpoint => Path.Combine(_folder, "checkpoint");

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_folder_has_the_files_of_tlog_tiles_after_each_audit()
    {
        foreach (var entries in new[] { 3, 300, 0, 300 })
        {
            var last = await silo.FillAsync(entries);

            var size = await AuditAsync(silo);

            Assert.True(size > last);
            OtherAccounts.AssertCannotRead(_folder);
            var tiles = Path.Combine(_folder, "tile");
            Assert.Equal(
                PathsOf("0", size).Concat(PathsOf("1", size / 256)).Concat(PathsOf("entries", size)),
                Directory
                    .GetFiles(tiles, "*", SearchOption.AllDirectories)
                    .Select(file => Path.GetRelativePath(tiles, file).Replace('\\', '/'))
                    .Order(StringComparer.Ordinal)
            );
            var hashes = Read("entries", size)
                .Chunk(BundledLeafBytes)
                .Select(static leaf => Hash([0, .. leaf[2..]]))
                .ToArray();
            Assert.Equal(hashes.SelectMany(static hash => hash), Read("0", size));
            Assert.Equal(hashes.Chunk(256).Take((int)size / 256).SelectMany(RootOf), Read("1", size / 256));
            Assert.Equal(Convert.ToBase64String(RootOf(hashes)), File.ReadLines(Checkpoint).ElementAt(2));
        }

        static IEnumerable<string> PathsOf(string level, long count) =>
            Enumerable
                .Range(0, (int)(count + 255) / 256)
                .Select(i => $"{level}/{i:000}{(i < count / 256 ? "" : $".p/{count % 256}")}");

        byte[] Read(string level, long count) =>
            [.. PathsOf(level, count).SelectMany(path => File.ReadAllBytes(Path.Combine(_folder, "tile", path)))];

        static byte[] Hash(byte[] bytes) => SHA256.HashData(bytes);

        // RFC 6962, section 2.1
        static byte[] RootOf(byte[][] hashes) =>
            hashes.Length > 1 && 1 << int.Log2(hashes.Length - 1) is var half
                ? Hash([1, .. RootOf(hashes[..half]), .. RootOf(hashes[half..])])
                : hashes[0];
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Bodies_are_archived_in_one_file_for_each_page_which_later_audits_extend()
    {
        var first = await silo.PutAsync("deed", "alice");
        await AuditAsync(silo, "--bodies");
        await silo.Client.For(ILedger.ServiceName).SubmitAsync([new ReadLedgerRange().Encode()], Cancelled); // a late read
        var second = await silo.PutAsync("deed", "bob");
        var last = await silo.FillAsync(2500);

        var size = await AuditAsync(silo, "--bodies");

        var pages = Enumerable.Range(0, (int)(size + 255) / 256).Select(PageOf).ToArray();
        var files = Directory.GetFiles(Path.Combine(_folder, "bodies"), "*", SearchOption.AllDirectories);
        Assert.Equal([.. pages, Path.Combine(_folder, "bodies", "count")], files.Order(StringComparer.Ordinal));
        Assert.Equal(size, pages.Sum(static page => ReadPage(page).Count));
        Assert.Equal("put \"deed\" = \"alice\"", (await ProveFromFolderAsync(silo, first)).Call!.OperationText);
        Assert.Equal("put \"deed\" = \"bob\"", (await ProveFromFolderAsync(silo, second)).Call!.OperationText);
        Assert.NotNull((await ProveFromFolderAsync(silo, last)).Call);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_body_can_be_deleted_from_its_page_and_a_changed_body_is_found()
    {
        var index = await silo.PutAsync("deed", "alice");
        await AuditAsync(silo, "--bodies");
        var path = PageOf((int)index / 256);
        var page = ReadPage(path);

        page[index][^1] ^= 1;
        await File.WriteAllTextAsync(path, JsonSerializer.Serialize(page), Cancelled);
        await silo.RunAsync("ledger", "audit", _folder).Fails($"does not have the call of entry {index}.");

        page.Remove(index);
        await File.WriteAllTextAsync(path, JsonSerializer.Serialize(page), Cancelled);
        await silo.PutAsync("deed", "bob");
        await AuditAsync(silo, "--bodies");
        Assert.Null((await ProveFromFolderAsync(silo, index)).Call);
    }

    /// <summary>1.0.0-rc.4 wrote such folders.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_folder_with_a_file_for_each_body_is_read_checked_and_extended()
    {
        var old = await silo.PutAsync("deed", "alice");
        await AuditAsync(silo, "--bodies");
        foreach (var page in Directory.GetFiles(Path.Combine(_folder, "bodies"), "*.json"))
        {
            foreach (var (index, body) in ReadPage(page))
            {
                Directory.CreateDirectory(Path.GetDirectoryName(FileOf(index))!);
                await File.WriteAllBytesAsync(FileOf(index), body, Cancelled);
            }

            File.Delete(page);
        }

        var added = await silo.PutAsync("deed", "bob");
        await AuditAsync(silo, "--bodies");

        Assert.Equal("put \"deed\" = \"alice\"", (await ProveFromFolderAsync(silo, old)).Call!.OperationText);
        Assert.Equal("put \"deed\" = \"bob\"", (await ProveFromFolderAsync(silo, added)).Call!.OperationText);
        await File.WriteAllTextAsync(FileOf(old), "another call", Cancelled);
        await silo.RunAsync("ledger", "audit", _folder).Fails($"does not have the call of entry {old}.");

        string FileOf(long index) =>
            Path.Combine(_folder, "bodies", index < 1000 ? "" : $"x{index / 1000:000}", $"{index % 1000:000}");
    }

    [Fact]
    public async Task A_following_audit_runs_until_it_is_stopped_and_locks_out_other_audits()
    {
        using var stop = new CancellationTokenSource();
        var following = ConsoleRun.OfAsync(
            ["ledger", "audit", _folder, "--follow", "--interval", "0.1", .. silo.ConsoleOptions],
            TextReader.Null,
            stop: stop
        );

        for (var i = 0; i < 3; i++)
        {
            var index = await silo.PutAsync("followed", $"{i}");
            await TestSilo.Eventually(async () =>
            {
                await Task.Delay(20, Cancelled);
                return following.IsCompleted || PinnedSize() > index;
            });
        }

        await silo.RunAsync("ledger", "audit", _folder).Fails("Another audit uses");
        await stop.CancelAsync();

        var run = await following.Says("has only grown");
        Assert.Distinct(run.Output.Split('\n'));
        await AuditAsync(silo);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("wrong")]
    [InlineData("crash")]
    public async Task One_faulty_replica_does_not_disturb_an_audit(string mode)
    {
        await silo.SetFaultAsync(3, mode);
        try
        {
            for (var i = 0; i < 3; i++)
                Assert.True(await silo.FillAsync(10) < await AuditAsync(silo));
        }
        finally
        {
            await silo.SetFaultAsync(3, mode: null);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_audit_that_fails_halfway_keeps_the_pinned_checkpoint_and_can_be_resumed()
    {
        var index = await silo.PutAsync("pinned", "x");
        var size = await AuditAsync(silo);
        var last = await silo.FillAsync(600);
        var written = Path.Combine(_folder, "tile", "entries", $"{size / 256:000}");
        var obstacle = Directory.CreateDirectory(Path.Combine(_folder, "tile", "0", $"{(size / 256) + 1:000}"));

        Assert.Equal(ExitCode.Failure, (await silo.RunAsync("ledger", "audit", _folder)).ExitCode);

        Assert.True(File.Exists(written));
        Assert.Equal(size, PinnedSize());
        await ProveFromFolderAsync(silo, index);
        obstacle.Delete();
        Assert.True(await AuditAsync(silo) > last);
        await ProveFromFolderAsync(silo, last);
    }

    [Fact]
    public async Task A_damaged_folder_is_not_blamed_on_the_cluster()
    {
        await silo.FillAsync(3);
        await AuditAsync(silo);
        foreach (var tile in Directory.GetFiles(Path.Combine(_folder, "tile"), "*", SearchOption.AllDirectories))
            await File.WriteAllBytesAsync(tile, new byte[new FileInfo(tile).Length], Cancelled);

        await silo.RunAsync("ledger", "audit", _folder).Fails("Restore the folder from a copy.");
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Damage_anywhere_in_the_folder_is_found_and_not_blamed_on_a_receipt()
    {
        var index = await silo.PutAsync("deed", "alice");
        var receipt = await silo.SaveReceiptAsync(index);
        await silo.FillAsync(300);
        await AuditAsync(silo, "--bodies");
        var (tile, place) = Math.DivRem(index, 256);
        (string File, long At, bool IsNeededToVerify)[] parts =
        [
            ($"tile/entries/{tile:000}", (place * BundledLeafBytes) + 20, true),
            ($"tile/0/{tile:000}", (place ^ 1) * 32, true),
            ("first", 0, true),
            ("checkpoint", 0, true),
            ($"bodies/{tile:000}.json", 0, false),
        ];

        foreach (var (name, at, isNeededToVerify) in parts)
        {
            var path = Path.Combine(_folder, name);
            var sound = await File.ReadAllBytesAsync(path, Cancelled);
            byte[] changed = [.. sound];
            changed[at] ^= 1;

            await File.WriteAllBytesAsync(path, changed, Cancelled);
            await AssertDamagedAsync(isNeededToVerify);
            File.Delete(path);
            if (isNeededToVerify)
                await AssertDamagedAsync(isNeededToVerify);
            else
                await AuditAsync(silo); // a body may be erased

            await File.WriteAllBytesAsync(path, sound, Cancelled);
            await AuditAsync(silo);
        }

        async Task AssertDamagedAsync(bool isNeededToVerify)
        {
            await silo.RunAsync("ledger", "audit", _folder).Fails("is damaged");
            await ConsoleRun.OfAsync("ledger", "receipt", $"{index}", "--audit", _folder).Fails("is damaged");
            var verify = ConsoleRun.OfAsync("ledger", "verify", receipt, "--audit", _folder);
            var run = await (isNeededToVerify ? verify.Fails("is damaged") : verify.Says("alice"));
            Assert.DoesNotContain("receipt is not valid", run.Errors, StringComparison.Ordinal);
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task An_archive_outlasts_the_retention_and_an_audit_reports_that_it_fell_behind()
    {
        await using var small = await LedgerSilo.StartAsync(ledgerMiB: 1);
        await small.RunAsync("ledger", "audit", _folder).Says("The ledger is empty.");
        var old = await small.PutAsync("old", "archived");
        var receipt = await small.SaveReceiptAsync(old);
        await AuditAsync(small);
        await AuditAsync(small, "--bodies"); // also archives what was copied before

        var last = await small.FillAsync(800, valueBytes: 4096);

        await small.RunAsync("ledger", "receipt", $"{old}").Fails("no longer retain");
        await small.RunAsync("ledger", "history", "old").Says("No retained call", "are no longer retained");
        await small.RunAsync("ledger", "audit", _folder).Fails("Nothing shows that the ledger continues");
        Assert.Equal("put \"old\" = \"archived\"", (await ProveFromFolderAsync(small, old)).Call!.OperationText);
        await ConsoleRun.OfAsync("ledger", "verify", receipt, "--audit", _folder).Says("archived");

        Directory.Delete(_folder, recursive: true);
        Assert.True(await AuditAsync(small) > last);
        Assert.Null((await ProveFromFolderAsync(small, last)).Call);
        await ConsoleRun
            .OfAsync("ledger", "verify", receipt, "--audit", _folder)
            .Fails("cannot check this receipt", ExitCode.Usage);
        Assert.Contains(
            "not archived",
            (await small.RunAsync("ledger", "audit", _folder, "--bodies")).Errors,
            StringComparison.Ordinal
        );
        Assert.NotNull((await ProveFromFolderAsync(small, last)).Call);
        await ConsoleRun
            .OfAsync("ledger", "receipt", $"{old}", "--audit", _folder)
            .Fails("begins where its audit began");
        Assert.True(await small.FillAsync(300) < await AuditAsync(small));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task An_audit_follows_to_the_third_level_of_tiles_and_another_begins_there()
    {
        await using var small = await LedgerSilo.StartAsync(ledgerMiB: 4);
        var first = await small.FillAsync(1);
        for (var size = await AuditAsync(small); size < 100_000; size = await AuditAsync(small))
            await small.FillAsync(10_000);

        Assert.True(File.Exists(Path.Combine(_folder, "tile", "2", "000.p", "1")));
        foreach (var index in new[] { first, 65_535, 65_536, 99_999 })
            await ProveFromFolderAsync(small, index);

        Directory.Delete(_folder, recursive: true);
        await AuditAsync(small);
        await ProveFromFolderAsync(small, 99_999);
        await ConsoleRun
            .OfAsync("ledger", "receipt", "65536", "--audit", _folder)
            .Fails("begins where its audit began");
    }

    /// <summary>Replicas 0 and 1 take part in two ledgers, one with replica 2 and one with replica 3.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_fork_names_the_members_that_signed_both_sides()
    {
        const string Named = "These members have signed both: replica 0, replica 1.";
        await using var left = await LedgerSilo.StartAsync(keys: "forked");
        await using var right = await LedgerSilo.StartAsync(keys: "forked");
        await Task.WhenAll(left.SetFaultAsync(3, "crash"), right.SetFaultAsync(2, "crash"));
        var ofLeft = await left.SaveReceiptAsync(await left.PutAsync("owner", "ann"));
        var ofRight = await right.SaveReceiptAsync(await right.PutAsync("owner", "bob"));
        await left.FillAsync(20);
        var size = await AuditAsync(left);

        await CompareAsync(ofLeft, ofRight).Fails(Named);
        await CompareAsync(ofLeft, Checkpoint).Fails("One is for 1 entries", ExitCode.Usage);
        await silo.RunAsync("ledger", "audit", _folder).Fails("Give it a new folder.");
        await right.RunAsync("ledger", "audit", _folder).Fails("The ledger has shrunk");
        await right.FillAsync(40);
        await right.RunAsync("ledger", "audit", _folder).Fails(Named);

        await CompareAsync(Checkpoint, $"{Checkpoint}.fork.tlog-proof").Fails(Named);
        Assert.Equal(size, PinnedSize());
        // Only a pinned checkpoint tells which side is the rewritten one.
        await ConsoleRun.OfAsync("ledger", "verify", ofRight, "--cluster", left.ClusterFile).Says("bob");
        await ConsoleRun.OfAsync("ledger", "verify", ofRight, "--audit", _folder).Fails("has a different entry at 0");
        await ConsoleRun.OfAsync("ledger", "verify", ofLeft, "--audit", _folder).Says("ann");

        Task<ConsoleRun> CompareAsync(string first, string second) =>
            ConsoleRun.OfAsync("ledger", "compare", first, second, "--cluster", left.ClusterFile);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_rewritten_ledger_fails_the_audit_even_without_new_signatures_for_the_pinned_size()
    {
        await using var audited = await LedgerSilo.StartAsync(keys: "rewritten");
        await using var rewritten = await LedgerSilo.StartAsync(keys: "rewritten");
        await audited.PutAsync("owner", "ann");
        var size = await AuditAsync(audited);
        await rewritten.FillAsync(20);
        var auditor = new Auditor(
            new WithoutReceiptFor(size - 1, rewritten.Client),
            await AuditFolder.OpenAsync(_folder, cluster: null, Cancelled),
            new(TextReader.Null, TextWriter.Null, TextWriter.Null)
        );

        var failure = await Assert.ThrowsAsync<AuditFailedException>(() => auditor.CatchUpAsync(Cancelled));

        Assert.Contains($"does not sign the {size} entries before them", failure.Message, StringComparison.Ordinal);
    }

    private static Dictionary<long, byte[]> ReadPage(string path) =>
        JsonSerializer.Deserialize<Dictionary<long, byte[]>>(File.ReadAllBytes(path))!;

    private string PageOf(int number) => Path.Combine(_folder, "bodies", $"{number:000}.json");

    private long PinnedSize() =>
        File.Exists(Checkpoint)
            ? long.Parse(InputFile.ReadText(Checkpoint, TextKind.Note).Split('\n')[1], CultureInfo.InvariantCulture)
            : 0;

    /// <summary>Runs an audit, and returns the ledger size of the checkpoint that the audit has pinned.</summary>
    private async Task<long> AuditAsync(LedgerSilo of, params string[] options) =>
        (await of.RunAsync(["ledger", "audit", _folder, "--json", .. options]).Json()).GetProperty("size").GetInt64();

    private async Task<LedgerEntry> ProveFromFolderAsync(LedgerSilo of, long index)
    {
        var made = await ConsoleRun.OfAsync("ledger", "receipt", $"{index}", "--audit", _folder, "--json").Json();
        var entry = (await of.VerifyAsync(made.GetProperty("receipt").GetString()!)).Entry;
        Assert.Equal(index, entry.Index);
        return entry;
    }

    /// <summary>A cluster that gives no receipt for one entry.</summary>
    private sealed class WithoutReceiptFor(long index, IPbftClient cluster) : IFakeClient
    {
        public IPbftClient For(string service) => cluster.For(service);

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken = default
        ) => cluster.SubmitAsync(operations, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken = default
        ) => cluster.QueryAsync(operations, cancellationToken);

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken = default) =>
            ledgerIndex == index
                ? throw new PbftTimeoutException("No quorum has answered.", mayHaveExecuted: false)
                : cluster.GetReceiptAsync(ledgerIndex, cancellationToken);
    }
}
