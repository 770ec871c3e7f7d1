using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Frozen;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>This build reads what each release has written, and executes it in the same way (tests/README.md#frozen-files).</summary>
/// <remarks>If one of these fails, change the product, and never the files.</remarks>
public sealed class FrozenTests : IDisposable
{
    private static readonly string Rc3 = Repository.FrozenRc3;
    private static readonly JsonSerializerOptions ExportJson = new(JsonSerializerDefaults.Web)
    {
        Converters = { new JsonStringEnumConverter() },
    };
    internal static readonly Type[] Grains = [typeof(Archive), typeof(ArchiveLog), typeof(Cabinet)];

    private readonly string _copy = Directory.CreateTempSubdirectory("orleanspbft-frozen-").FullName;

    public static TheoryData<string> Releases => FrozenFiles.Releases;

    public static TheoryData<string> All => [Rc3, .. Repository.FrozenUnderTest];

    public void Dispose() => Directory.Delete(_copy, recursive: true);

    /// <summary>The digest covers the ledger, and so every result.</summary>
    [Theory, MemberData(nameof(Releases))]
    public void The_journal_leads_to_the_certified_digest_and_no_call_takes_more_steps(string release)
    {
        var replay = new FrozenReplay(Grains, Unpack(release), PathOf(release, "backup.pbft"));

        var frozen = ReadFrozen(release, "steps.txt", replay.Steps.Select(static call => $"{call.Steps} {call.Call}"))
            .Select(static line => line.Split(' ', 2))
            .ToArray();
        Assert.Equal(frozen.Select(static fields => fields[1]), replay.Steps.Select(static call => call.Call));
        Assert.All(replay.Steps, (call, i) =>
            Assert.InRange(call.Steps, 1, int.Parse(frozen[i][0], CultureInfo.InvariantCulture))
        );
        Assert.Equal(["Cabinet/first.Differ", nameof(GrainCall.Remind)], replay.NotAgreed.Distinct());
    }

    /// <summary>
    /// No journal has reads. But a client needs equal answers from silos of two releases, and subscribers and
    /// projections resume at the positions in those answers.
    /// </summary>
    [Theory, MemberData(nameof(Releases))]
    public void Subscribers_and_projections_get_the_same_answers(string release)
    {
        using var storage = new RecoveryStorage();
        using var backup = BackupFile.Open(PathOf(release, "backup.pbft"));
        var grains = FrozenReplay.CreateServices(Grains, backup.Cluster)[0];
        Assert.True(grains.Restore(backup.CopyTo(storage.Create()).OpenTables()[1]));
        string[] sources = ["Cabinet/state", "Cabinet/$fields", "Cabinet/notes/", "Cabinet/scrolls/"];
        List<string> transcript = [];

        Read(GrainCall.ListKeys("Cabinet", after: null, limit: 10));
        Read(GrainCall.GetState("Cabinet", "first"));
        Read(GrainCall.ListClients(after: ""));
        Read(GrainCall.ScanValues(sources, seen: null, after: ""));
        Read(GrainCall.ReadValue(sources[0], seen: null, "Cabinet/first", offset: 0, digest: null));
        var store = new OrderedStore();
        store.Restore(grains.State);
        var changes = new EventLog(new(store), ChangeFeed.Log).After(default);
        Read(GrainCall.ReadChanges(sources, seen: null, changes.First().Position));
        ReadAndResume("Cabinet", key: null);
        ReadAndResume(StreamPath.LogPrefix + "exhibits", "first");
        ReadAndResume(ObserverCall.Log, key: null);

        Assert.Equal(ReadFrozen(release, "reads.txt", transcript), transcript);

        void ReadAndResume(string log, string? key)
        {
            var first = Read(GrainCall.ReadEvents(log, key, after: null)).GetProperty("events")[0];
            Read(GrainCall.ReadEvents(log, key, first.GetProperty("position").Deserialize<EventPosition>()));
        }

        JsonElement Read(GrainCall call)
        {
            var answer = ((ReplicatedGrainService)grains)
                .Query(call.Encode(), backup.Cluster.Current.RoleAuthority.Single())
                .Result.Data;
            transcript.Add(Encoding.UTF8.GetString(call.Encode()));
            transcript.Add($"  {Encoding.UTF8.GetString(answer.Span)}");
            return JsonElement.Parse(answer.Span);
        }
    }

    [Theory, MemberData(nameof(All))]
    public async Task A_tester_imports_the_unmodified_export(string release)
    {
        var grains = new ReplicatedGrainTester(Grains);

        grains.Import(
            await File.ReadAllTextAsync(PathOf(release, "export.jsonl"), TestContext.Current.CancellationToken)
        );

        Assert.True(await grains.GetGrain<ICabinet>("first").IsIntact());
    }

    [Theory, MemberData(nameof(All))]
    public async Task The_export_has_each_type_of_value_and_nothing_of_the_calls_that_were_not_agreed(string release)
    {
        var cabinet = Import(release, out _).GetGrain<ICabinet>("first");

        Assert.True(await cabinet.IsIntact());
        Assert.Equal("Cancelled, ammonite", await cabinet.Notes());
    }

    [Theory, MemberData(nameof(Releases))]
    public void A_replica_opens_the_journal_and_its_state(string release)
    {
        var (storage, file) = (
            new DirectoryStorage(Unpack(release)),
            ClusterFile.Load(PathOf(release, "cluster.json"))
        );
        using var rows = new BufferedStateStorage(storage.CreateEngine());
        using var directory = JournalDirectory.Acquire(
            MemberDirectory.JournalOf(storage, file.Current.Epoch),
            file.Current.Membership.Id,
            new(0),
            sharedState: rows
        );

        var recovered = directory.Open();

        using var journal = recovered.Journal;
        Assert.Contains(recovered.Records, static record => record.Kind == JournalRecordKind.Committed);
        var state = new StateStore(rows).State!;
        state.Verify();
        Assert.Equal(file.Start, state.Id);
    }

    [Theory, MemberData(nameof(Releases))]
    public void The_backup_and_the_member_file_are_valid(string release)
    {
        using var storage = new RecoveryStorage();
        using var backup = BackupFile.Open(PathOf(release, "backup.pbft"));

        backup.CopyTo(storage.Create()).Verify();

        Assert.Equal("newcomer", MemberFile.Load(PathOf(release, "member.json")).Name);
    }

    [Theory, MemberData(nameof(All))]
    public async Task The_export_is_imported_with_all_its_values(string release)
    {
        var export = PathOf(release, "export.jsonl");
        var grains = Import(release, out var state);

        var archive = await grains.GetGrain<IArchive>("second").Describe();

        Assert.Equal(["deeds of the old mill maps", "soon, Answered 1.50", "soon"], archive[..3]);
        Assert.Equal(40 + 2, archive[3..].Length);
        Assert.Equal(ReadFilings(export), archive[3..].Select(static json => JsonSerializer.Deserialize<Filing>(json)));
        Assert.Equal(["", "first, second", ""], await grains.GetGrain<IArchive>("other").Describe());
        Assert.Equal(
            2 + 40 + "maps".Length + "deeds of the old mill".Length,
            await grains.GetGrain<IArchiveLog>("second").Count(0)
        );
        Assert.Equal(
            ["greeting/second hello", "visits 2"],
            new StateTable(new StateBuffer(state).Tables[2]).Rows.Select(static entry =>
                $"{Encoding.UTF8.GetString(entry.Key.Span)} {Encoding.UTF8.GetString(entry.Value.Span)}"
            )
        );

        // Only the client that had the role may shred.
        await Assert.ThrowsAsync<UnauthorizedAccessException>(grains.GetGrain<IArchive>("second").Shred);
        grains.Client = ClusterFile
            .ParseTrustAnchor(File.ReadAllText(PathOf(release, "cluster.json")))
            .Current.RoleAuthority.Single();
        await grains.GetGrain<IArchive>("second").Shred();
        Assert.Equal(archive[..3], await grains.GetGrain<IArchive>("second").Describe());
    }

    [Fact]
    public async Task A_federation_imports_the_names_of_rc3_unchanged_into_their_domain()
    {
        var export = PathOf(Rc3, "export.jsonl");
        var import = ImportTests.CreateImport(Grains, "domain=museum roles=keeper", new KeyValueStore());
        var grains = new ReplicatedGrainTester(Grains)
        {
            Client = ClusterFile
                .ParseTrustAnchor(File.ReadAllText(PathOf(Rc3, "cluster.json")))
                .Current.RoleAuthority.Single(),
        };

        grains.Import(ImportTests.Export(import.Run(export).State));

        var ada = await grains.GetOwnRolesAsync(TestContext.Current.CancellationToken);
        Assert.Equal(("ada@museum", "museum", "keeper"), (ada!.Name, ada.Domain, ada.Roles.Single()));
        var refusal = Assert.Throws<InvalidDataException>(() =>
            ImportTests.CreateImport(Grains, "domain=shop", new KeyValueStore()).Run(export)
        );
        Assert.Contains("--role-authority", refusal.Message, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(All))]
    public async Task The_receipts_are_valid(string release)
    {
        var cluster = await ClusterInfo.LoadAsync(
            PathOf(release, "cluster.json"),
            TestContext.Current.CancellationToken
        );
        var trusted = new ClusterInfo(cluster.History!.Founding); // so that the receipts must prove their epochs

        Assert.All(["first", "second"], key =>
        {
            var receipt = Receipt.Parse(File.ReadAllText(PathOf(release, $"{key}.tlog-proof")));
            var call = $"""Archive["{key}"].File(title: "maps", pages: 2)""";
            Assert.Contains(call, $"{receipt.Verify(trusted)}", StringComparison.Ordinal);
            Assert.Contains(call, $"{receipt.Verify(cluster, trustRetiredKeys: true)}", StringComparison.Ordinal);
        });
    }

    /// <summary>
    /// A release's messages must remain test vectors in tests/vectors/messages.md, because the wire-format tests
    /// verify and decode those vectors.
    /// </summary>
    [Theory, MemberData(nameof(Releases))]
    public void Each_message_is_still_a_test_vector(string release)
    {
        var page = File.ReadAllText(Path.Combine(Repository.Root, "tests", "vectors", "messages.md"));
        var messages = File.ReadAllText(PathOf(release, "messages.txt"))
            .Split("```", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

        Assert.InRange(messages.Length, 30, 1000);
        Assert.All(messages, message => Assert.Contains(message, page, StringComparison.Ordinal));
    }

    [Fact]
    public void The_directory_and_files_of_rc3_are_refused_with_its_version_and_stay_untouched()
    {
        var directory = new DirectoryStorage(Unpack(Rc3));
        var (cluster, journal) = (Path.Combine(_copy, "cluster.json"), Path.Combine(_copy, "epoch-2"));
        var known = ClusterFile.ParseTrustAnchor(File.ReadAllText(cluster));
        using var votingKey = KeyPair.Create(); // the archive has no private keys
        directory.WriteText(ConfigFolder.VotingKey, votingKey.ToPem());
        using var recovery = new RecoveryStorage();
        var before = FrozenFiles.Fingerprint(_copy);
        Func<object>[] uses =
        [
            () => MemberDirectory.Open(directory, "replica-0", known, new()),
            () => JournalDirectory.Acquire(new DirectoryStorage(journal), known.Current.Membership.Id, new(0)),
            () => new JournalInspector(journal),
            () => new StateRecovery(new(Backup: null, [_copy], [], Until: null), recovery),
            () => ClusterFile.LoadOwn(cluster),
            () => known.Exchange(cluster),
            () => BackupFile.Open(PathOf(Rc3, "backup.pbft")),
        ];

        Assert.All(uses, use =>
            Assert.Matches("version (4|6|11) of its format.*data-of-release-candidates", Record.Exception(use)?.Message)
        );

        Assert.Equal(before, FrozenFiles.Fingerprint(_copy));
    }

    [Theory]
    [InlineData("backup.pbft", "OrleansPbft backup 6", "OrleansPbft backup 9", "version 9")]
    [InlineData("cluster.json", "\"version\": 4", "\"version\": 9", "version 9")]
    [InlineData("member.json", "\"version\": 1", "\"version\": 2", "version 2")]
    [InlineData("first.tlog-proof", "extra AR", "extra Ah", "version 2")]
    public void A_newer_file_is_refused_by_its_version(string name, string own, string newer, string version)
    {
        var (path, latin) = (Path.Combine(_copy, name), Encoding.Latin1);
        File.WriteAllBytes(
            path,
            latin.GetBytes(
                latin.GetString(File.ReadAllBytes(PathOf(Rc3, name))).Replace(own, newer, StringComparison.Ordinal)
            )
        );

        var refusal = Assert.Throws<InvalidDataException>(object? () =>
            name switch
            {
                "backup.pbft" => BackupFile.Open(path),
                "cluster.json" => ClusterFile.Load(path),
                "member.json" => MemberFile.Load(path),
                _ => Receipt.Parse(File.ReadAllText(path)),
            }
        );

        Assert.Matches($"has {version} of its format.*Use a newer release", refusal.Message);
    }

    [Fact]
    public void A_newer_journal_is_refused_by_its_version_and_stays_untouched()
    {
        var file = ClusterFile.ParseTrustAnchor(File.ReadAllText(PathOf(Rc3, "cluster.json")));
        var journal = Path.Combine(Unpack(Rc3), $"epoch-{file.Current.Epoch}");
        foreach (
            var segment in Directory
                .GetFiles(journal)
                .Where(static path => FileNames.IsSegment(Path.GetFileName(path), out _))
        )
        {
            var bytes = File.ReadAllBytes(segment);
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(8), SegmentHead.Version + 1);
            SegmentHead.WriteChecksum(bytes);
            File.WriteAllBytes(segment, bytes);
        }

        var before = FrozenFiles.Fingerprint(_copy);

        var refusal = Assert.Throws<JournalMismatchException>(() =>
            JournalDirectory.Acquire(new DirectoryStorage(journal), file.Current.Membership.Id, new(0))
        );

        Assert.Contains(
            $"has version {SegmentHead.Version + 1} of its format",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.Equal(before, FrozenFiles.Fingerprint(_copy));
    }

    [Fact]
    public void Each_version_of_the_formats_has_its_files()
    {
        var recorded = Repository
            .FrozenReleases.Union(Repository.FrozenUnderTest)
            .Select(static release => ClusterFile.Load(PathOf(release, "cluster.json")).Current.Options.FormatVersion);

        // The newest version is recorded with the release that has it.
        Assert.Equal(
            Enumerable.Range(1, FormatVersions.Newest),
            recorded.Append(FormatVersions.Newest).Distinct().Order()
        );
    }

    private static string PathOf(string release, string name) => Path.Combine(release, name);

    /// <summary>Reads a file of the release. While eng/freeze makes the release, writes the lines to it first.</summary>
    private static string[] ReadFrozen(string release, string name, IEnumerable<string> lines)
    {
        if (release == Repository.Freezing)
            File.WriteAllLines(PathOf(release, name), lines);
        var frozen = File.ReadAllLines(PathOf(release, name));
        Assert.NotEmpty(frozen);
        return frozen;
    }

    private static ReplicatedGrainTester Import(string release, out StateSnapshot state)
    {
        state = ImportTests.ImportFile(PathOf(release, "export.jsonl"), Grains, new KeyValueStore());
        var grains = new ReplicatedGrainTester(Grains);
        grains.Import(ImportTests.Export(state));
        return grains;
    }

    /// <summary>Reads the filings of the archive "second" from an export, without the product's code.</summary>
    private static IEnumerable<Filing?> ReadFilings(string export) =>
        File.ReadLines(export)
            .Select(static line => JsonElement.Parse(line))
            .Where(static row =>
                row.TryGetProperty("key", out var key)
                && key.GetString()!.StartsWith("~entry/Archive/6/second/filings/", StringComparison.Ordinal)
            )
            .Select(static row => row.GetProperty("json").GetProperty("value").Deserialize<Filing>(ExportJson));

    private string Unpack(string release) => FrozenFiles.Unpack(PathOf(release, "journal.tar.gz"), _copy);
}
