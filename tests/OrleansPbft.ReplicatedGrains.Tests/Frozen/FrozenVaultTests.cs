using System.Text;
using MessagePack;
using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Testing;
using OrleansPbft.Tests;
using Vault;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// This build opens the fourth set of each release, which has sealed values, files, each kind of listing, an owner index
/// and a circle. eng/freeze-vault has its steps.
/// </summary>
/// <remarks>If one of these fails, change the product, and never the files.</remarks>
public sealed class FrozenVaultTests : IDisposable
{
    private static readonly Type[] Grains = [typeof(Strongbox), typeof(Bulletin), typeof(CircleGrain)];

    private static readonly Dictionary<string, Lazy<FrozenReplay>> Replays = Repository
        .Vaults.Union(Repository.VaultsUnderTest)
        .ToDictionary(
            static release => release,
            static release => new Lazy<FrozenReplay>(() => FrozenReplay.OfMember(Grains, release))
        );

    private readonly string _secrets = Directory.CreateTempSubdirectory("orleanspbft-frozen-").FullName;

    public static TheoryData<string> Releases => [.. Repository.VaultsUnderTest];

    internal static IEnumerable<FrozenReplay> AllReplays => Replays.Values.Select(static replay => replay.Value);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_secrets, recursive: true);

    /// <summary>The bank has rotated its key between the two deeds.</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task Each_reader_opens_the_sealed_values_of_the_state_and_the_events(string release)
    {
        using var backup = new BackupReader(release, "bob@bank");
        using SealingKey bank = LoadKey(release, "bank"),
            court = LoadKey(release, "court");

        var stored = await backup.GetGrain<IStrongbox>("small").GetDeed();
        var events = await backup.WatchAsync<IStrongbox>("small", null, Ending).Take(2).ToArrayAsync(Ending);

        Assert.Equal(("ada@bank", "Strongbox/small"), (stored!.Sender, stored.Grain));
        Assert.Equal(["bank", "court"], stored.Readers);
        Assert.All([bank, court], key =>
        {
            Assert.Equal(new("meadow", 3400), stored.Open(key));
            Assert.Equal(
                [new("mill", 1200), new("meadow", 3400)],
                events.Select(item => item.TryGet<DeedDeposited>(out var deposited) ? deposited.Deed.Open(key) : null)
            );
        });
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_published_keys_seal_new_values_for_the_frozen_keys(string release)
    {
        var grains = Open(release);
        using SealingKey bank = LoadKey(release, "bank"),
            court = LoadKey(release, "court");
        var (box, deed) = (grains.GetGrain<IStrongbox>("large"), new Deed("orchard", 56));

        await box.Deposit(await grains.SealAsync(deed, box, ["bank", "court"], cancellationToken: Ending));

        var stored = await box.GetDeed();
        Assert.Equal((deed, deed), (stored!.Open(bank), stored.Open(court)));
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task A_sealed_file_opens_with_each_readers_key_and_a_public_one_without_any(string release)
    {
        var grains = Open(release);
        using SealingKey bank = LoadKey(release, "bank"),
            court = LoadKey(release, "court");

        await AssertDownloadsAsync(grains, "scan", bank);
        await AssertDownloadsAsync(grains, "scan", court);
        await AssertDownloadsAsync(grains, "notice", key: null);
        await Assert.ThrowsAsync<PbftSealingException>(() => AssertDownloadsAsync(grains, "scan", key: null));
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task A_waiting_upload_expires_unless_its_grain_accepts_it(string release)
    {
        var (accepting, waiting) = (Open(release), Open(release));
        using var bank = LoadKey(release, "bank");

        Assert.Equal("bank", await accepting.GetGrain<IStrongbox>("small").Accept("draft"));
        foreach (var grains in (ReplicatedGrainTester[])[accepting, waiting])
        {
            grains.Time += TimeSpan.FromDays(2);
            grains.RunScheduledWork();
        }

        await AssertDownloadsAsync(accepting, "draft", bank);
        await AssertDownloadsAsync(waiting, "scan", bank);
        var draft = await waiting.GetGrain<IStrongbox>("small").GetFile("draft");
        Assert.Null(new FileStore(waiting.Values).FindChunk(draft.Id, 0));
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_index_finds_small_and_large_grains_by_derived_and_written_listings(string release)
    {
        using var backup = new BackupReader(release, "ada@bank");

        Assert.Equal(["small", "large", "grown", "small-long", "large-long"], await FindAsync(backup, ValueRange.All));
        Assert.Equal(["large"], await FindAsync(backup, ValueRange.Of("denim")));
        Assert.Equal(["small-long"], await FindAsync(backup, ValueRange.All.StartingWith("yz")));

        // The short labels have derived listings. Only a small grain with a short label has its metadata in a joined row.
        Assert.Equal(3, backup.Rows.Scan(KeyRange.OfPrefix(DerivedListings.Prefix)).Count());
        Assert.Equal(
            ["Strongbox/small"],
            from row in backup.Rows.Scan(KeyRange.OfPrefix("Strongbox/"u8))
            where !JoinedRow.Split(row).Metadata.IsEmpty
            select Encoding.UTF8.GetString(row.KeySpan)
        );
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task A_change_or_a_deletion_removes_each_kind_of_listing(string release)
    {
        var grains = Open(release);

        await grains.GetGrain<IStrongbox>("small").Rent("ada@bank", new('m', 300));
        await grains.GetGrain<IStrongbox>("small-long").Rent("bob@bank", "azure");
        await grains.GetGrain<IStrongbox>("large").Vacate();
        await grains.GetGrain<IStrongbox>("large-long").Vacate();

        Assert.Equal(["small-long", "grown", "small"], await FindAsync(grains, ValueRange.All));
    }

    /// <summary>Ada and Bob have swapped the boxes "small-long" and "large".</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task A_projection_scans_only_the_grains_of_its_owner(string release)
    {
        Assert.Equal(["Strongbox/large", "Strongbox/small"], await ScanAsync("ada@bank"));
        Assert.Equal(["Strongbox/grown", "Strongbox/large-long", "Strongbox/small-long"], await ScanAsync("bob@bank"));

        async Task<List<string>> ScanAsync(string owner)
        {
            using var backup = new BackupReader(release, owner);
            var answer = await new GrainClient(backup).ReadAsync<FeedAnswer<ScanPage>>(
                GrainCall.ScanValues(["Strongbox/$fields"], seen: null, after: "").AsOwner(),
                Ending
            );
            Assert.Null(answer.Content!.Next);
            List<string> keys = [];
            for (var items = new MessagePackReader(answer.Content.Values); !items.End; )
            {
                if (items.NextMessagePackType == MessagePackType.String)
                    keys.Add(items.ReadString()!);
                else
                    items.Skip();
            }

            return keys;
        }
    }

    /// <summary>Alpha's copy is current. Beta's lacks the last calls, which its host reads from the cluster's log.</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task The_parties_continue_the_circle_from_their_copies(string release)
    {
        var cluster = Open(release);
        using var circle = new FrozenCircle(cluster, Unpack(release), typeof(Pact));

        await AssertContinuesAsync(
            cluster,
            circle,
            circle.Start("alpha", hasCopy: true),
            circle.Start("beta", hasCopy: true)
        );

        Assert.Contains(nameof(ICircle.ReadLog), circle.Link.Reads);
        Assert.DoesNotContain(nameof(ICircle.ReadRows), circle.Link.Reads);
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_parties_restore_the_circle_with_only_their_keys_and_the_charter(string release)
    {
        var cluster = Open(release);
        using var circle = new FrozenCircle(cluster, Unpack(release), typeof(Pact));

        await AssertContinuesAsync(
            cluster,
            circle,
            circle.Start("alpha", hasCopy: false),
            circle.Start("beta", hasCopy: false)
        );

        Assert.Contains(nameof(ICircle.ReadRows), circle.Link.Reads);
    }

    /// <summary>Parties do this once they can no longer build the program that their charter names.</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task The_parties_renew_the_charter_for_another_build(string release)
    {
        const string Program = "later";
        var cluster = Open(release);
        using var circle = new FrozenCircle(cluster, Unpack(release), typeof(Pact));
        var (alpha, beta) = (
            circle.Start("alpha", hasCopy: true, Program),
            circle.Start("beta", hasCopy: false, Program)
        );
        var drafter = circle.FolderOf("alpha");
        var frozen = drafter.ReadCharters().Single();
        var next = frozen.Renew(drafter.Newest, frozen.Participants, Program);

        alpha.Accept(next);
        beta.Accept(next);

        await AssertContinuesAsync(cluster, circle, alpha, beta);
        Assert.Equal(next.Fingerprint, alpha.Status.Queue!.Fingerprint);
    }

    /// <summary>Reads all that the recording has left in the circle, and adds a charge and a disclosure.</summary>
    private static async Task AssertContinuesAsync(
        ReplicatedGrainTester cluster,
        FrozenCircle circle,
        CircleEngine alpha,
        CircleEngine beta
    )
    {
        await circle.RunAsync(Task.CompletedTask);
        Assert.All([alpha, beta], static host => Assert.Equal(HostState.Running, host.Status.State));
        var (atAlpha, atBeta) = (alpha.Client.GetGrain<IPact>("first"), beta.Client.GetGrain<IPact>("first"));

        Assert.Equal("host@alpha 450, host@beta 50", await circle.RunAsync(atBeta.List()));
        Assert.Equal(450, await circle.RunAsync(atAlpha.WithCallId("opening").Charge(450)));
        Assert.Equal(507, await circle.RunAsync(atBeta.Charge(7)));
        await circle.RunAsync(atAlpha.Report());

        var history = await circle.RunAsync(
            alpha.Client.GetHistoryAsync<IPact>("first", new() { OldestFirst = true, Limit = 2 }, Ending)
        );
        Assert.Equal(
            ["host@alpha Charge", "host@beta Charge"],
            history.Entries.Select(static entry => $"{entry.Caller!.ClientName} {entry.Method}")
        );
        var found = await circle.RunAsync(
            beta.Client.FindKeysAsync(IPact.ByCents, ValueRange.All, cancellationToken: Ending)
        );
        Assert.Equal(["second", "first"], found.Keys);

        cluster.RunScheduledWork();
        var id = circle.FolderOf("alpha").ReadCharters().Single().Circle;
        var disclosure = await cluster.GetGrain<ICircle>(id).GetDisclosure(0);
        Assert.Equal(new("first", 500), disclosure!.Read<PactTotal>());
        Assert.Equal("first 500, first 507", await cluster.GetGrain<IBulletin>(id).List());
    }

    private static async Task AssertDownloadsAsync(IPbftClient client, string name, SealingKey? key)
    {
        using var content = new MemoryStream();
        var file = await client.GetGrain<IStrongbox>("small").GetFile(name);

        await client.DownloadFileAsync(file, content, key, cancellationToken: Ending);

        Assert.Equal(
            $"{name} {string.Join(' ', Enumerable.Range(1, 100))}\n",
            Encoding.UTF8.GetString(content.ToArray())
        );
    }

    private static async Task<IReadOnlyList<string>> FindAsync(IPbftClient client, ValueRange range) =>
        (await client.FindKeysAsync(IStrongbox.ByLabel, range, cancellationToken: Ending)).Keys;

    /// <summary>Gives a tester the state whose digest the replicas have signed, and its time. Ada is the caller.</summary>
    private static ReplicatedGrainTester Open(string release)
    {
        var replay = Replays[release].Value;
        var grains = new ReplicatedGrainTester(Grains) { Time = replay.Time };
        grains.Import(replay.Export);
        grains.Client = FindClient(grains.Values, "ada@bank");
        return grains;
    }

    private static ClientId FindClient(ServiceState state, string name) =>
        state.Get(Formats.Client, $"~client-name/{name}");

    private SealingKey LoadKey(string release, string domain) =>
        SealingKey.Load(Path.Combine(Unpack(release), $"{domain}-sealing.pem"));

    private string Unpack(string release) =>
        Directory.EnumerateFileSystemEntries(_secrets).Any()
            ? _secrets
            : FrozenFiles.Unpack(Path.Combine(release, "secrets.tar.gz"), _secrets);

    /// <summary>Answers reads from the backup's own rows. A tester's import would derive the listings again.</summary>
    private sealed class BackupReader : DelegatingPbftClient, IDisposable
    {
        private readonly RecoveryStorage _storage = new();
        private readonly ReplicatedGrainService _grains;
        private readonly ClientId _reader;

        public BackupReader(string release, string reader)
            : base(new ReplicatedGrainTester(Grains))
        {
            using var backup = BackupFile.Open(Path.Combine(release, "backup.pbft"));
            _grains = (ReplicatedGrainService)FrozenReplay.CreateServices(Grains, backup.Cluster)[0];
            Assert.True(_grains.Restore(backup.CopyTo(_storage.Create()).OpenTables()[1]));
            _reader = FindClient(_grains.Values, reader);
        }

        public StateTable Rows => _grains.State;

        public void Dispose() => _storage.Dispose();

        protected override Task<BundleAnswer> OnQueryAsync(
            IPbftClient target,
            string? service,
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) =>
            Task.FromResult(
                new BundleAnswer(
                    [.. operations.Select(operation => _grains.Query(operation.ToArray(), _reader).Result)],
                    default,
                    default,
                    default
                )
            );
    }
}
