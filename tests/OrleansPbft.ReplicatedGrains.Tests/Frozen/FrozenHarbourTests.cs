using System.Globalization;
using System.Text.Json;
using Harbour;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// This build reads the second set of each release, which has histories, indexes, migrations, owners, signed calls and
/// held work (tests/README.md#frozen-files). <c>FrozenLocalClusterTests</c> runs its local cluster.
/// </summary>
/// <remarks>If one of these fails, change the product, and never the files.</remarks>
public sealed class FrozenHarbourTests : IDisposable
{
    private static readonly Type[] Grains =
    [
        typeof(Vessel),
        typeof(Berth),
        typeof(Office),
        typeof(Harbour.Logbook),
        typeof(Harbour.Tally),
    ];

    private readonly DirectoryInfo _copies = Directory.CreateTempSubdirectory("orleanspbft-frozen-");

    public static TheoryData<string> Releases => FrozenFiles.Harbours;

    public void Dispose() => _copies.Delete(recursive: true);

    /// <summary>Each replay also requires the certified digest, and the recorded outcome of each call that it tries again.</summary>
    [Fact]
    public void The_journals_of_all_sets_replay_and_together_have_each_kind_of_row()
    {
        // A new recording may lack a short-lived row, so the earlier releases count too.
        var harbours = Repository.ReleasesOf("harbour");
        FrozenReplay[] replays =
        [
            .. Repository
                .FrozenReleases.Union(Repository.FrozenUnderTest)
                .Select(release => Replay(FrozenTests.Grains, release, "journal.tar.gz", "")),
            .. harbours
                .Union(Repository.HarboursUnderTest)
                .Select(release => Replay(Grains, release, "member.tar.gz", "journal")),
            .. FrozenDepotTests.AllReplays,
            .. FrozenVaultTests.AllReplays,
        ];

        var recorded = replays.SelectMany(static replay => replay.RowKeys).Select(GrainRows.KindOf);

        // Only an import writes the silos' keys, and no recorded cluster began with one.
        Assert.Equal([SiloKeys.RowKey], GrainRows.All.Except(recorded).Select(static kind => kind!.Prefix));
    }

    /// <summary>The third set needs FormatVersion 2, which rc.4 lacks. The fourth needs version 3, which 1.0.0 lacks too.</summary>
    [Fact]
    public void Each_release_has_all_sets()
    {
        Assert.Equal(Repository.FrozenUnderTest.Count(), Repository.HarboursUnderTest.Count());
        Assert.Equal(
            Repository.FrozenUnderTest.Count(static release => Path.GetFileName(release) != "1.0.0-rc.4"),
            Repository.DepotsUnderTest.Count()
        );
        Assert.Equal(
            Repository.FrozenUnderTest.Count(static release =>
                Path.GetFileName(release) is not ("1.0.0-rc.4" or "1.0.0")
            ),
            Repository.VaultsUnderTest.Count()
        );
    }

    [Theory, MemberData(nameof(Releases))]
    [MemberData(nameof(FrozenDepotTests.Releases), MemberType = typeof(FrozenDepotTests))]
    [MemberData(nameof(FrozenVaultTests.Releases), MemberType = typeof(FrozenVaultTests))]
    public void The_backup_is_valid(string release)
    {
        using var storage = new RecoveryStorage();
        using var backup = BackupFile.Open(Path.Combine(release, "backup.pbft"));

        var state = backup.CopyTo(storage.Create());

        state.Verify();
        Assert.Equal(backup.Id, state.Id);
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_export_of_edition_1_is_migrated_and_keeps_its_histories_owners_and_subscriptions(
        string release
    )
    {
        var ending = TestContext.Current.CancellationToken;
        var grains = new ReplicatedGrainTester(Grains);
        var export = Path.Combine(release, "export.jsonl");
        grains.Import(await File.ReadAllTextAsync(export, ending), "field:Vessel.0", "keep-past:field:Vessel.0");
        grains.Client = FindClient(export, "clerk@port");
        var office = grains.GetGrain<IOffice>(Office.Name);
        await office.SetRate("NOK", 0.5m);
        await office.SetRate("ISK", 2);

        await office.Announce("imported", []);
        grains.RunScheduledWork();

        Assert.Equal("ada@port; 12.50; first imported; first", await grains.GetGrain<IVessel>("anna").Describe());
        Assert.Equal("first imported; 2", await grains.GetGrain<Harbour.ILogbook>(Office.Name).Read());
        var owned = await grains.FindKeysAsync(IVessel.ByOwner, ValueRange.Of("ada@port"), cancellationToken: ending);
        Assert.Equal(["anna", "late", "stuck"], owned.Keys);
        grains.Client = FindClient(export, "ada@port");
        var history = await grains.GetHistoryAsync<IVessel>("anna", new() { OldestFirst = true, Limit = 4 }, ending);
        Assert.Equal(["Register", "Sell", "Sell", "Sell"], history.Entries.Select(static entry => entry.Method));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => grains.GetStateAsync<IVessel>("wreck", ending));
    }

    [Theory, MemberData(nameof(Releases))]
    public void A_key_without_a_name_is_inherited_for_its_subscription_from_a_cluster_that_served_every_key(
        string release
    )
    {
        var (export, lines) = (Path.Combine(release, "export.jsonl"), Path.Combine(_copies.FullName, "open.jsonl"));
        string[] dropped = ["\"service\":\"Clients/1\"", "\"key\":\"~client/"];
        File.WriteAllLines(
            lines,
            File.ReadLines(export)
                .Where(line => !dropped.Any(part => line.Contains(part, StringComparison.Ordinal)))
                .Append("""{"service":"Clients/1","key":"*","json":true}""")
        );
        var import = ImportTests.CreateImport(Grains, new KeyValueStore(), new ClientRegister([]));
        import.AllowsRemovals = true;
        import.PastChoices = [PastChoice.HideOthers];

        import.Run(lines, allowsDefaults: true);

        var inherited = Assert.Single(import.EarlierKeys);
        Assert.Equal(
            ($"{FindClient(export, "clerk@port")}", EarlierKeyStatus.Inherited),
            (inherited.Client, inherited.Status)
        );
    }

    /// <summary>Edition 2 has taken the broker off the owners of a berth, and rc.4 has not listed a berth without a vessel.</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task The_last_state_gets_its_owners_and_indexes_again(string release)
    {
        var ending = TestContext.Current.CancellationToken;
        var export = Path.Combine(release, "export.jsonl");
        var grains = new ReplicatedGrainTester(Grains) { Client = FindClient(export, "clerk@port") };
        grains.Import(Replay(Grains, release, "member.tar.gz", "journal").Export);
        var tenant = ValueRange.Of("ada@port").AllowIncomplete();
        if (release.EndsWith("rc.4", StringComparison.Ordinal))
        {
            Assert.Equal(
                ["ada@port", "signer@port"],
                grains.Values.Get(StoredOwners.Format, "~owners/Berth/1/south")!.Current
            );
            await Assert.ThrowsAsync<PbftIndexNotReadyException>(() =>
                grains.FindKeysAsync(IBerth.ByUse, tenant, cancellationToken: ending)
            );
            await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => ReadAsync("signer@port"));
        }

        // The recording has work that fails, which RunScheduledWork would report.
        while (grains.Run(Client.GrainCall.Remind, isReadOnly: false).GetBoolean())
            Assert.InRange(new WorkStore(grains.Values).All.Count(), 0, 100);

        Assert.NotNull(await ReadAsync("ada@port"));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ReadAsync("signer@port"));
        grains.Client = FindClient(export, "clerk@port");
        Assert.Equal(
            ["south", "north"],
            (await grains.FindKeysAsync(IBerth.ByUse, ValueRange.Of("ada@port"), cancellationToken: ending)).Keys
        );

        Task<JsonElement?> ReadAsync(string name)
        {
            grains.Client = FindClient(export, name);
            return grains.GetStateAsync<IBerth>("south", ending);
        }
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_receipts_of_a_call_a_signed_call_and_a_history_are_valid(string release)
    {
        var trusted = await ClusterInfo.LoadAsync(
            Path.Combine(release, "cluster.json"),
            TestContext.Current.CancellationToken
        );

        Assert.Equal("\"ada@port\"", Verify("call").Entry.Call!.ResultText);
        Assert.Equal("sale/1", Verify("signed").Entry.Call!.SignedCall!.Id);
        Assert.True(Verify("history").History!.Entries.Single().Events!.Single().TryGet<Sold>(out var sold));
        Assert.Equal(new Sold("signer@port", "uma@port"), sold);

        VerifiedReceipt Verify(string name) =>
            Receipt.Verify(File.ReadAllText(Path.Combine(release, $"{name}.tlog-proof")), trusted);
    }

    private static ClientId FindClient(string export, string name) =>
        File.ReadLines(export)
            .Select(static line => JsonElement.Parse(line))
            .Where(row => row.TryGetProperty("key", out var key) && key.ValueEquals($"~client-name/{name}"))
            .Select(static row => new ClientId(
                UInt128.Parse(row.GetProperty("json").GetString()!, NumberStyles.HexNumber, null)
            ))
            .Single();

    private FrozenReplay Replay(Type[] grains, string release, string archive, string journal)
    {
        var copy = FrozenFiles.Unpack(
            Path.Combine(release, archive),
            Path.Combine(_copies.FullName, Path.GetRandomFileName())
        );
        return new(grains, Path.Combine(copy, journal), Path.Combine(release, "backup.pbft"));
    }
}
