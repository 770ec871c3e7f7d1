using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Server.Tests;

/// <summary>A killed local cluster starts with a newer format version. Its earlier batches keep their version.</summary>
/// <remarks>The silos do not validate their options, so that they accept a version beyond this build's newest.</remarks>
[Trait("Category", "Long")]
public sealed class LocalFormatVersionTests : IDisposable
{
    private const byte Old = FormatVersions.Newest;
    private const byte New = Old + 1;

    private readonly string _root = Directory.CreateTempSubdirectory("orleanspbft-version-").FullName;
    private SimulatedStorage[] _disks; // those of the replicas, and then the directory that they share

    public LocalFormatVersionTests() =>
        _disks = [
            .. Enumerable.Range(0, 4).Select(i => new SimulatedStorage(Path.Combine(_root, $"replica-{i}"))),
            new(_root),
        ];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task Committed_and_prepared_batches_keep_the_old_version_and_later_ones_get_the_new()
    {
        var cluster = default(ClusterId);
        await RunAndKillAsync(Old, async silo =>
        {
            cluster = silo.Cluster.Id;
            Assert.Equal($"{Old}", await AppendAsync(silo));
            Assert.Equal($"{Old} {Old}", await AppendAsync(silo));
            await silo.Converge(silo.Cluster.Options.Cluster.All);
        });
        ForgetCommit(cluster, new(2));

        await RunAndKillAsync(New, static async silo =>
        {
            Assert.Equal($"{Old} {Old} {New}", await AppendAsync(silo));
            var status = await silo.StatusOf(0);
            Assert.Equal(((int?)New, (int?)FormatVersions.Newest), (status.FormatVersion, status.NewestFormatVersion));
        });

        await RunAndKillAsync(New, static async silo =>
            Assert.Equal($"{Old} {Old} {New} {New}", await AppendAsync(silo))
        );
    }

    [Theory]
    [InlineData(4)]
    [InlineData(3, Traits = ["Category", "Nightly"])]
    public async Task A_crash_at_any_write_of_the_switch_leaves_one_version_and_an_unknown_version_is_refused(
        int failing
    )
    {
        await using var silo = await StartAsync(Old);
        await AppendAsync(silo);
        var last = new SequenceNumber((await silo.Converge(silo.Cluster.Options.Cluster.All))[0].LastExecuted);
        _disks = SimulatedStorage.CopyAllDurable(_disks);
        ForgetCommit(silo.Cluster.Id, last);
        var killed = _disks;
        var random = new Prng(1);
        HashSet<bool> wasSwitched = [];

        for (var (write, hasCrashed) = (0, true); hasCrashed; write++)
        {
            var disks = Array.ConvertAll(killed, static disk => disk.Copy());
            disks[failing].CrashAt = disks[failing].Operations + write;
            var failure = Record.Exception(() => Open(disks, New))?.GetBaseException();
            hasCrashed = failure is SimulatedCrashException;
            Assert.True(hasCrashed || failure is null, $"{failure}");
            disks = Array.ConvertAll(disks, disk => disk.AfterCrash(random));

            var downgraded = Array.ConvertAll(disks, static disk => disk.Copy());
            var isSwitched = disks[^1].ReadText(LimitHistory.FileName) != killed[^1].ReadText(LimitHistory.FileName);
            if (isSwitched)
                AssertRefused(downgraded);
            else
                Assert.Equal((Old, Old), Open(downgraded, Old));
            Assert.Equal((Old, New), Open(disks, New));
            wasSwitched.Add(isSwitched);
        }

        Assert.Equal(2, wasSwitched.Count);
        killed[^1].Delete(LimitHistory.FileName);
        var lost = Assert.Throws<JournalMismatchException>(() => Open(killed, New));
        Assert.Contains("FormatVersion of the journals is unknown", lost.Message, StringComparison.Ordinal);
        Assert.Equal((1, 1), Open(killed, 1));
        Assert.Equal((1, New), Open(killed, New));

        void AssertRefused(SimulatedStorage[] disks)
        {
            var before = disks.Sum(static disk => disk.Operations);
            var refusal = Assert.Throws<JournalMismatchException>(() => Open(disks, Old));
            Assert.Contains($"FormatVersion {New} is newer than this build", refusal.Message, StringComparison.Ordinal);
            Assert.Equal(before, disks.Sum(static disk => disk.Operations));
        }

        // Does what a start does before the replicas run.
        (int OfLast, int OfNext) Open(SimulatedStorage[] disks, int version)
        {
            var options = new PbftOptions { Service = VersionLog.ServiceName };
            Configure(options, version);
            var (cluster, services) = (
                LocalKeys.CreateCluster(options),
                silo.Services.GetRequiredService<AddedServices>()
            );
            using var journals = new LocalJournals(
                Options.Create(options),
                services,
                NullLogger<LocalJournals>.Instance,
                MediaOf(disks)
            );
            var optionsAt = journals.Open(cluster, services.ProgramOf(services.Create(cluster)))[new(0)].OptionsAt!;
            return (optionsAt(last).FormatVersion, optionsAt(last.Next).FormatVersion);
        }
    }

    private static Func<string, IJournalStorage> MediaOf(SimulatedStorage[] disks) =>
        path => disks.Single(disk => disk.Name == path);

    private static async Task<string> AppendAsync(TestSilo silo)
    {
        var accepted = await silo.Connect().SubmitAsync([0]);
        Assert.True(OperationResults.TryRead(accepted.Reply.Results, out var results));
        return string.Join(' ', results[0].Data.ToArray());
    }

    private void Configure(PbftOptions options, int version)
    {
        TestSilo.BePatient(options);
        options.Service = VersionLog.ServiceName;
        options.JournalDirectory = _root;
        options.Protocol = options.Protocol with { FormatVersion = version };
    }

    private Task<TestSilo> StartAsync(int version) =>
        TestSilo.StartAsync(
            configure: options => Configure(options, version),
            services: services =>
                services
                    .RemoveAll<IValidateOptions<PbftOptions>>()
                    .AddSingleton(new ServiceRegistration(VersionLog.ServiceName, static _ => new VersionLog()))
                    .AddSingleton(MediaOf(_disks))
        );

    private async Task RunAndKillAsync(int version, Func<TestSilo, Task> use)
    {
        await using var silo = await StartAsync(version);
        await use(silo);
        _disks = SimulatedStorage.CopyAllDurable(_disks);
    }

    /// <summary>Rewrites the journals as if the kill had come when a batch was only prepared.</summary>
    private void ForgetCommit(ClusterId cluster, SequenceNumber sequence)
    {
        for (var i = 0; i < 4; i++)
        {
            using var original = JournalDirectory.Acquire(_disks[i], cluster, new(i));
            using var rewritten = JournalDirectory.Acquire(
                _disks[i] = new(_disks[i].Name),
                cluster,
                new(i),
                new() { Inline = true, SegmentBytes = JournalOptions.MinSegmentBytes }
            );
            var journal = rewritten.Open().Journal;
            foreach (var record in original.ReadRecords())
            {
                if (record.Kind != JournalRecordKind.Committed || record.Sequence != sequence)
                    journal.Append(record);
            }

            journal.Flush();
        }
    }

    /// <summary>Stores the format version of each operation, and answers with all of them.</summary>
    private sealed class VersionLog : IStateMachine
    {
        public const string ServiceName = nameof(VersionLog);

        public string Name => $"{ServiceName}/1";

        public StateTable State { get; private set; } = new();

        private ReadOnlySpan<byte> Versions => State.Get("versions"u8) is { } row ? row.Value.Span : [];

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
        {
            State.Set("versions"u8, (byte[])[.. Versions, (byte)context.FormatVersion]);
            Query(operation, result);
        }

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => result.Write(Versions);

        public bool Restore(StateTable state)
        {
            State = state;
            return true;
        }
    }
}
