using System.Buffers.Binary;
using System.Formats.Tar;
using System.IO.Compression;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Frozen;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>This build reads what each release has written, and executes it in the same way (docs/reference/compatibility.md).</summary>
/// <remarks>If one of these fails, change the product, and never the files.</remarks>
public sealed class FrozenTests : IDisposable, IGrainServiceObserver
{
    private const string First = "1.0.0-rc.1";

    private static readonly Type[] Grains = [typeof(Archive), typeof(ArchiveLog)];

    private readonly string _copy = Directory.CreateTempSubdirectory("orleanspbft-frozen-").FullName;
    private readonly List<string> _steps = [];

    public static TheoryData<string> Releases => [.. Repository.FrozenReleases];

    public void Dispose() => Directory.Delete(_copy, recursive: true);

    /// <summary>The digest covers the ledger, and so every result.</summary>
    [Theory, MemberData(nameof(Releases))]
    public void The_journal_leads_to_the_certified_digest_with_the_same_steps(string release)
    {
        using var backup = BackupFile.Open(PathOf(release, "backup.pbft"));
        using var storage = new RecoveryStorage();
        var recovery = new StateRecovery(new(Backup: null, [Unpack(release)], [], backup.Id.Sequence.Value), storage);

        var state = recovery.Run(epoch => CreateServices(recovery.Cluster.UpTo(epoch.Epoch)));

        Assert.Equal(backup.Id, state.Id);
        var steps = PathOf(release, "steps.txt");
        if (!File.Exists(steps) && Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
            File.WriteAllLines(steps, _steps);
        Assert.NotEmpty(_steps);
        Assert.Equal(File.ReadAllLines(steps), _steps);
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
        Assert.Contains(recovered.Records, static one => one.Kind == JournalRecordKind.Committed);
        var state = new StateStore(rows).State!;
        state.Verify();
        Assert.Equal(file.Start, state.Id);
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task The_backup_the_export_and_the_receipts_are_valid(string release)
    {
        using var storage = new RecoveryStorage();
        using var backup = BackupFile.Open(PathOf(release, "backup.pbft"));
        var grains = new ReplicatedGrainTester(Grains);
        var trusted = new ClusterInfo(ClusterFile.Load(PathOf(release, "cluster.json")).Founding);

        backup.CopyTo(storage.Create()).Verify();
        grains.Import(File.ReadAllText(PathOf(release, "export.jsonl")));

        Assert.Equal(
            2 + 40 + "maps".Length + "deeds of the old mill".Length,
            await grains.GetGrain<IArchiveLog>("second").Count(0)
        );
        Assert.Equal("newcomer", MemberFile.Load(PathOf(release, "member.json")).Name);
        Assert.All(["first", "second"], key =>
            Assert.Contains(
                $"""Archive["{key}"].File("maps", 2)""",
                $"{Receipt.Verify(File.ReadAllText(PathOf(release, $"{key}.tlog-proof")), trusted)}",
                StringComparison.Ordinal
            )
        );
    }

    /// <summary>The tests of the wire format verify and decode each vector of that page.</summary>
    [Theory, MemberData(nameof(Releases))]
    public void Each_message_is_still_a_test_vector(string release)
    {
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs", "reference", "wire-format.md"));
        var messages = File.ReadAllText(PathOf(release, "messages.txt"))
            .Split("```", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

        Assert.InRange(messages.Length, 30, 1000);
        Assert.All(messages, message => Assert.Contains(message, page, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("backup.pbft", "OrleansPbft backup 3", "OrleansPbft backup 4", "version 4")]
    [InlineData("cluster.json", "\"version\": 2", "\"version\": 3", "version 3")]
    [InlineData("member.json", "\"version\": 1", "\"version\": 2", "version 2")]
    [InlineData("first.tlog-proof", "extra AR", "extra Ah", "version 2")]
    public void A_newer_file_is_refused_by_its_version(string name, string own, string newer, string version)
    {
        var (path, latin) = (Path.Combine(_copy, name), System.Text.Encoding.Latin1);
        File.WriteAllBytes(
            path,
            latin.GetBytes(
                latin.GetString(File.ReadAllBytes(PathOf(First, name))).Replace(own, newer, StringComparison.Ordinal)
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
        var file = ClusterFile.Load(PathOf(First, "cluster.json"));
        var journal = Path.Combine(Unpack(First), $"epoch-{file.Current.Epoch}");
        foreach (
            var segment in Directory
                .GetFiles(journal)
                .Where(static one => FileNames.IsSegment(Path.GetFileName(one), out _))
        )
        {
            var bytes = File.ReadAllBytes(segment);
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(8), SegmentHead.Version + 1);
            SegmentHead.WriteChecksum(bytes);
            File.WriteAllBytes(segment, bytes);
        }

        var before = DigestFiles();
        using (var directory = JournalDirectory.Acquire(journal, file.Current.Membership.Id, new(0)))
            Assert.Contains(
                $"has version {SegmentHead.Version + 1} of its format",
                Assert.Throws<JournalMismatchException>(directory.Open).Message,
                StringComparison.Ordinal
            );

        Assert.Equal(before, DigestFiles());

        string[] DigestFiles() =>
            [
                .. Directory
                    .GetFiles(_copy, "*", SearchOption.AllDirectories)
                    .Where(static one => Path.GetFileName(one) is not (FileNames.Owner or FileNames.Lock))
                    .Order()
                    .Select(static one => $"{one} {Digest.Of(File.ReadAllBytes(one))}"),
            ];
    }

    [Fact]
    public void Each_version_of_the_formats_has_its_files() =>
        Assert.Equal(
            Enumerable.Range(1, FormatVersions.Newest),
            Directory
                .GetDirectories(Repository.Frozen)
                .Select(static one => ClusterFile.Load(Path.Combine(one, "cluster.json")).Current.Options.FormatVersion)
                .Order()
        );

    void IGrainServiceObserver.OnEnded(GrainOperationTrace operation) =>
        _steps.AddRange(
            operation.Calls.Select(call =>
                $"{operation.Sequence} {call.Grain}/{call.Key}.{call.Method} {call.Steps} {call.Error}".TrimEnd()
            )
        );

    void IGrainServiceObserver.OnFailed(string call, Exception failure) => _steps.Add($"{call} failed");

    void IGrainServiceObserver.OnOutboxChanged() { }

    void IGrainServiceObserver.OnHalting(string call, in OperationContext context, Exception failure) { } // the test gets it

    private static string PathOf(string release, string name) => Path.Combine(Repository.Frozen, release, name);

    private string Unpack(string release)
    {
        using var archive = new GZipStream(
            File.OpenRead(PathOf(release, "journal.tar.gz")),
            CompressionMode.Decompress
        );
        TarFile.ExtractToDirectory(archive, _copy, overwriteFiles: false);
        return _copy;
    }

    private IStateMachine[] CreateServices(ClusterFile file)
    {
        var provider = new ServiceCollection().AddOptions().BuildServiceProvider();
        ServiceRegistration[] own =
        [
            new(GrainCall.Service, _ => new ReplicatedGrainService(new(Grains, provider)) { Observer = this }),
            new(nameof(KeyValueStore), static _ => new KeyValueStore()),
        ];
        var cluster = PbftCluster.CreateMember(
            file,
            member: "",
            file.Current.Options,
            isOneOrleansCluster: false,
            votingKey: null,
            "It is a test."
        );
        return new AddedServices(provider, own).Create(cluster, provider);
    }
}
