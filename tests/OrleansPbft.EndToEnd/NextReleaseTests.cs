using System.Buffers.Binary;
using OrleansPbft.Core;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Tests an upgrade of OrleansPbft itself. The "next release" is built from this source, with changed formats for
/// STATUS messages and journal records, and a changed write after ordering.
/// </summary>
/// <remarks>No call may fail with a client's default time-out, so no other test shares the processors.</remarks>
[CollectionDefinition(nameof(NextReleaseTests), DisableParallelization = true)]
[Collection(nameof(NextReleaseTests))]
public sealed partial class NextReleaseTests(NextReleaseTests.Release release, ITestOutputHelper output)
    : IClassFixture<NextReleaseTests.Release>
{
    private const string ThisRelease = "Silo";

    /// <summary>
    /// The source patches that make the next release. Each changed format applies only once the cluster has raised its
    /// format version.
    /// </summary>
    private static readonly (string File, string Old, string New)[] Changes =
    [
        ("Core/FormatVersions.cs", "Newest = 3;", "Newest = 4;"),
        // An increment of the key "starts" counts a hundred times.
        (
            "Services/KeyValue/KeyValueStore.cs",
            "private Savepoint _beforeLast;",
            "private Savepoint _beforeLast; private int _version;"
        ),
        (
            "Services/KeyValue/KeyValueStore.cs",
            "Run(operation, result, mayWrite: true);",
            "_version = context.FormatVersion; Run(operation, result, mayWrite: true);"
        ),
        (
            "Services/KeyValue/KeyValueStore.cs",
            "(Int128)number + by;",
            "(Int128)number + (_version >= 4 && key.SequenceEqual(\"starts\"u8) ? 100 * by : by);"
        ),
        // STATUS gets one more field, and is malformed without it.
        (
            "Core/Messages/Status.cs",
            "=> MessageEncoding.StatusBodyBytes;",
            "=> MessageEncoding.StatusBodyBytes + (IsLong ? 8 : 0); public bool IsLong { get; init; }"
        ),
        (
            "Core/Messages/Status.cs",
            "WriteInt64(HighestOpen.Value);",
            "WriteInt64(HighestOpen.Value); if (IsLong) writer.WriteInt64(0);"
        ),
        ("Core/Replica.cs", "ViewsGivenUp = ", "IsLong = _context.Options.FormatVersion >= 4, ViewsGivenUp = "),
        (
            "Core/Encoding/WireLimits.cs",
            "public int Replicas { get; }",
            "public int Replicas { get; } public int MoreStatusBytes { get; }"
        ),
        (
            "Core/Encoding/WireLimits.cs",
            "Start = options.Start;",
            "Start = options.Start; MoreStatusBytes = options.FormatVersion >= 4 ? 8 : 0;"
        ),
        (
            "Core/Encoding/MessageEncoding.cs",
            "Status => StatusBodyBytes",
            "Status => StatusBodyBytes + limits.MoreStatusBytes"
        ),
        (
            "Core/Encoding/MessageEncoding.cs",
            "return AsInput(TryReadStatus(frame),",
            "return frame.Body.Length != StatusBodyBytes + limits.MoreStatusBytes ? RejectReason.Malformed : AsInput(TryReadStatus(frame.InPack(frame.Kind, frame.Body[..StatusBodyBytes])),"
        ),
        // In segments of the next version, a record stores the bitwise complement of its view number.
        (
            "Storage/Journal/JournalOptions.cs",
            "public bool Inline { get; init; }",
            "public bool Inline { get; init; } public bool IsNext { get; init; }"
        ),
        (
            "Storage/MemberDirectory.cs",
            "isStart ? state : null,\n                _options",
            "isStart ? state : null, _options with { IsNext = cluster.Current.Options.FormatVersion >= 4 }"
        ),
        (
            "Node/Epochs/EpochManager.cs",
            "host.JournalOptions",
            "host.JournalOptions with { IsNext = cluster.Options.FormatVersion >= 4 }"
        ),
        ("Storage/Journal/ReplicaJournal.cs", "_codec = new(cluster);", "_codec = new(cluster, options.IsNext);"),
        (
            "Storage/Journal/Format/RecordCodec.cs",
            "RecordCodec(ClusterId cluster)",
            "RecordCodec(ClusterId cluster, bool isNext = false)"
        ),
        (
            "Storage/Journal/Format/RecordCodec.cs",
            "WriteInt64(record.View.Number)",
            "WriteInt64(isNext ? ~record.View.Number : record.View.Number)"
        ),
        (
            "Storage/Journal/Format/RecordCodec.cs",
            "record = new(kind, new(view),",
            "view = view < 0 ? ~view : view; record = new(kind, new(view),"
        ),
        (
            "Storage/Journal/Writing/SegmentAllocator.cs",
            "options.DrawNonce(), repeats)",
            "options.DrawNonce(), repeats) { IsNext = options.IsNext }"
        ),
        (
            "Storage/Journal/Format/SegmentHead.cs",
            "(block[8..], Version);",
            "(block[8..], IsNext ? Version + 1 : Version);"
        ),
        (
            "Storage/Journal/Format/SegmentHead.cs",
            "public const int Bytes",
            "public bool IsNext { get; init; } public const int Bytes"
        ),
        (
            "Storage/Journal/Format/SegmentHead.cs",
            "VersionOf(block) != Version",
            "VersionOf(block) is not (Version or Version + 1)"
        ),
        (
            "Storage/Journal/Writing/SegmentAllocator.cs",
            "{ FencingToken = fencingToken }",
            "{ FencingToken = fencingToken, IsNext = options.IsNext }"
        ),
    ];

    [Fact]
    public void The_patch_for_the_next_release_still_applies_to_the_source() => PatchedSource.AssertApplies(Changes);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Silos_are_replaced_one_at_a_time_and_can_go_back_until_the_new_formats_are_on()
    {
        var next = await release.Silo;
        await using var federation = await Federation.CreateAsync(Federation.SmallWindow);
        await federation.StartAllAsync();
        await using var load = federation.BeginLoad(options: new());
        await GoesOnAsync("the first start");

        await ReplaceAsync(next, 0, 1, 2, 3);
        await ReplaceAsync(ThisRelease, 3, 2, 1, 0);
        Assert.Null(await FindWarningAsync(federation));
        await ReplaceAsync(next, 0, 1, 2);
        Assert.Contains(
            "Install the new release at replica 3,",
            await FindWarningAsync(federation),
            StringComparison.Ordinal
        );
        Assert.Equal(1, await IncrementAsync("--config", federation.PathOf("client")));
        var (folder, old) = (federation.PathOf("replica-1"), federation.PathOf("old-copy"));
        await StopAsync(1);
        await Jepsen.Shell.RunAsync($"cp -a {folder} {old}");
        await federation.StartAsync(1);
        await federation.CaughtUpAsync(1);

        // The new formats stay off while any silo still runs the current release.
        var id = (await federation.AdministerAsync(0, "members", "propose", "--option", "FormatVersion=4"))
            .GetProperty("id")
            .GetString()!;
        await federation.AdministerAsync(1, "members", "approve", id);
        await federation.AdministerAsync(2, "members", "approve", id);
        await federation[3].SaidAsync("FormatVersion 4 is newer than this build");
        await load.GoesOnAsync(200);
        Assert.Equal(SegmentHead.Version, VersionOfJournal());
        await ReplaceAsync(next, 3);
        await Poll.UntilNoneAsync(async () =>
            federation.Newest().Current.Options.FormatVersion == 4 ? null : federation.Logs()
        );
        await ReplaceAsync(next, 1); // the restarted silo reads records in the new format
        Assert.Equal(SegmentHead.Version + 1, VersionOfJournal());
        Assert.Null(await FindWarningAsync(federation));
        Assert.Equal(101, await IncrementAsync("--config", federation.PathOf("client")));

        await StopAsync(1);
        var before = DigestJournal();
        federation.Program = ThisRelease;
        await federation.BeginAnother(1).AssertRefusesAsync(2, "FormatVersion 4 is newer than this build");
        Assert.Equal(before, DigestJournal());

        // A silo that is downgraded too late stays in its old epoch, and so writes nothing in the new epoch.
        SwapFolders();
        await federation.Begin(1).SaidAsync("FormatVersion 4 is newer than this build");
        await StopAsync(1);
        Assert.False(Directory.Exists(NewestJournal()));
        SwapFolders();
        federation.Program = next;
        await federation.StartAsync(1);

        // The clients and the console are still of this release.
        var report = await federation.EndAsync(load);
        output.WriteLine($"{report}");
        AssertNoCallFailed("the last start");

        async Task GoesOnAsync(string step)
        {
            await load.GoesOnAsync();
            AssertNoCallFailed(step);
        }

        void AssertNoCallFailed(string step)
        {
            output.WriteLine($"up to {step}: the slowest call took {load.TakeSlowest().TotalSeconds:N1} s");
            Assert.True(load.Failed == 0, $"{load.Failed} calls have failed up to {step}.\n{federation.Logs()}");
        }

        async Task ReplaceAsync(string program, params int[] members)
        {
            foreach (var member in members)
            {
                await StopAsync(member);
                federation.Program = program;
                await federation.StartAsync(member);
                await federation.CaughtUpAsync(member);
                await GoesOnAsync($"the start of silo {member}");
                Assert.All((await federation.StatusAsync()).Replicas, static replica =>
                    Assert.DoesNotContain(replica.Rejected.Keys, static reason =>
                        reason is nameof(RejectReason.Malformed) or nameof(RejectReason.TooLarge)
                    )
                );
            }
        }

        async Task StopAsync(int member)
        {
            federation[member].Signal(ProgramProcess.Terminate);
            Assert.Equal(0, await federation[member].ExitAsync());
            await federation.KillAsync(member);
            await GoesOnAsync($"the stop of silo {member}");
        }

        void SwapFolders()
        {
            Directory.Move(folder, $"{old}.new");
            Directory.Move(old, folder);
            Directory.Move($"{old}.new", old);
        }

        string NewestJournal() => Path.Combine(federation.JournalOf(1), $"epoch-{federation.Newest().Current.Epoch}");

        int VersionOfJournal()
        {
            var segment = Directory
                .GetFiles(NewestJournal())
                .Where(static path => FileNames.IsSegment(Path.GetFileName(path), out _))
                .Max()!;
            using var file = new FileStream(
                segment,
                FileMode.Open,
                FileAccess.Read,
                FileShare.ReadWrite | FileShare.Delete
            );
            var head = new byte[12];
            file.ReadExactly(head);
            return BinaryPrimitives.ReadInt32LittleEndian(head.AsSpan(8));
        }

        string[] DigestJournal() =>
            [
                .. Directory
                    .GetFiles(federation.JournalOf(1), "*", SearchOption.AllDirectories)
                    .Order()
                    .Select(static path => $"{path} {Digest.Of(File.ReadAllBytes(path))}"),
            ];
    }

    /// <summary>Builds the programs of the next release once, when a test first needs them.</summary>
    public sealed class Release : IDisposable
    {
        private readonly DirectoryInfo _source = Directory.CreateTempSubdirectory("orleanspbft-next-");

        public Task<string> Silo => field ??= BuildAsync("silo", "OrleansPbft.SiloProgram.dll");

        public Task<string> Console => field ??= BuildAsync("client", "OrleansPbft.ClientConsole.dll");

        public void Dispose() => _source.Delete(recursive: true);

        private async Task<string> BuildAsync(string project, string assembly)
        {
            if (_source.GetFileSystemInfos() is [])
                PatchedSource.Write(_source.FullName, Changes);
            var built = Path.Combine(_source.FullName, "out", project);
            await using var build = ProgramProcess.StartCommand(
                "dotnet",
                [
                    "build",
                    Path.Combine(_source.FullName, project),
                    "-o",
                    built,
                    "-nodeReuse:false",
                    "-p:RunAnalyzers=false",
                    "-p:TreatWarningsAsErrors=false",
                ]
            );
            Assert.True(await build.ExitAsync(limit: TimeSpan.FromMinutes(15)) == 0, build.Output);
            return Path.Combine(built, assembly);
        }
    }
}
