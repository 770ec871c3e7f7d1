using System.Buffers;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// A local cluster is killed, and starts again with other code or limits. No answer changes unnoticed.
/// </summary>
[Trait("Category", "Long")]
public sealed class RestartTests : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-restart-");
    private SimulatedStorage[] _disks;
    private TestSilo? _silo;

    public RestartTests() =>
        _disks = [
            .. Enumerable
                .Range(0, 4)
                .Select(i => new SimulatedStorage(Path.Combine(_directory.FullName, $"replica-{i}"))),
        ];

    private TestSilo Silo => _silo!;

    [Fact]
    public async Task A_new_build_keeps_the_old_answers_and_is_refused_if_it_cannot_read_the_last_write()
    {
        await StartAsync(static () => new RandomRowService(static () => [1]));
        for (var key = 0; key < 6; key++)
            await DrawAsync(key);
        await KillAsync();
        Array.ForEach(_disks, static disk => disk.WriteText(FileNames.Program, "0 Previous\n"));

        var refusal = await Assert.ThrowsAsync<JournalMismatchException>(() =>
            StartAsync(static () => new RandomRowService(static () => [2]) { MaxRows = 5 })
        );
        await StartAsync(static () => new RandomRowService(static () => [2]));

        Assert.Contains("RandomRowService/1 has too many rows", refusal.Message, StringComparison.Ordinal);
        Assert.Equal([1], (await DrawAsync(5)).Data.ToArray());
        Assert.Equal([2], (await DrawAsync(6)).Data.ToArray());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task New_limits_apply_only_to_new_batches()
    {
        await StartWithLimitAsync(mebibytes: 1);
        var refused = 0;
        while ((await DrawAsync(refused)).Status == ExecutionStatus.Done)
            refused++;
        var digest = (await Silo.Converge(Silo.Cluster.Options.Cluster.All))[0].StateDigest;

        foreach (var mebibytes in new[] { 2, 3 })
        {
            await KillAsync();
            await StartWithLimitAsync(mebibytes);
            Assert.Equal(digest, (await Silo.Converge(Silo.Cluster.Options.Cluster.All))[0].StateDigest);
        }

        Assert.Equal(ExecutionStatus.Done, (await DrawAsync(refused)).Status);

        Task StartWithLimitAsync(int mebibytes) =>
            StartAsync(static () => new BuiltInRandomRowService(static () => new byte[60 << 10]), mebibytes);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_split_outlasts_a_restart_and_ends_as_the_doctor_advises()
    {
        // A bug of a built-in service makes two replicas draw 0 and two draw 1. It does not show again.
        var created = 0;
        await StartAsync(() => Drawing((byte)(created++ % 2)));
        for (var key = 0; key < 3; key++)
            await DrawAsync(key);
        DrawAsync(3).Ignore(); // the split at this checkpoint may overtake the answer
        await TestSilo.Eventually(async () =>
            (await Silo.StatusOfAll()).All(static replica => replica.State == "Split")
        );
        await Silo.DisposeAsync();
        await StartAsync(static () => Drawing(1));

        var collector = Silo.Services.GetRequiredService<StatusCollector>();
        StatusDocument status = null!;
        await TestSilo.Eventually(async () =>
        {
            status = await collector.ReadAsync(TestContext.Current.CancellationToken);
            return status.Replicas.All(static replica => replica.State != ReplicaStatusDocument.Silent);
        });
        var findings = Doctor.Examine(status);
        Assert.All(status.Replicas, static replica =>
            Assert.True(replica.Health is { IsReady: false, IsSafeToStop: false })
        );
        Assert.True(findings[0].IsError);
        var remedy = Assert.Single(findings, static finding => finding is { Code: "split", Replica: 0 }).Remedy;
        Assert.Contains($"delete the file '{FileNames.StatesDiffer}'", remedy, StringComparison.Ordinal);

        await KillAsync();
        Array.ForEach(_disks, static disk => disk.Delete(FileNames.StatesDiffer));
        await StartAsync(static () => Drawing(1));
        Assert.Equal([1], (await DrawAsync(0)).Data.ToArray());
        await TestSilo.Eventually(async () =>
            (await Silo.StatusOfAll()).All(static replica => replica.StableCheckpoint == 4)
        );

        static BuiltInRandomRowService Drawing(byte value) => new(() => [value]);
    }

    public async ValueTask DisposeAsync()
    {
        if (_silo is not null)
            await _silo.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private async Task StartAsync(Func<IReplicatedService> create, int mebibytes = 16)
    {
        var disks = _disks;
        _silo = await TestSilo.StartAsync(
            configure: options =>
            {
                options.Service = nameof(RandomRowService);
                options.JournalDirectory = _directory.FullName;
                options.Protocol = options.Protocol with
                {
                    CheckpointInterval = 4,
                    LogWindow = 16,
                    MaxStateMiB = mebibytes,
                    LedgerMiB = mebibytes,
                };
            },
            services: services =>
                services
                    .AddSingleton(new ServiceRegistration(nameof(RandomRowService), _ => create()))
                    .AddSingleton<Func<string, IJournalStorage>>(path =>
                        Array.Find<IJournalStorage>(disks, disk => disk.Name == path) ?? new DirectoryStorage(path)
                    )
        );
    }

    /// <summary>Continues with the disks as they are now, so that nothing of the shutdown reaches them.</summary>
    private async Task KillAsync()
    {
        _disks = SimulatedStorage.CopyAllDurable(_disks);
        await Silo.DisposeAsync();
        _silo = null;
    }

    private async Task<OperationResult> DrawAsync(int key)
    {
        var accepted = await Silo.Connect().SubmitAsync(ServiceAddress.Add(new[] { (byte)key }, 0, 2).ToArray());
        Assert.True(OperationResults.TryRead(accepted.Reply.Results, out var results));
        return results[0];
    }

    /// <summary>A <see cref="RandomRowService"/> that draws after ordering.</summary>
    private sealed class BuiltInRandomRowService(Func<byte[]> draw) : IStateMachine
    {
        public string Name => "RandomRowService/1";

        public StateTable State { get; private set; } = new();

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
        {
            if (State.Get(operation) is null)
            {
                StateQuota.Require(context, State.Size, State.Size + operation.Length);
                State.Set(operation, draw());
            }

            Query(operation, result);
        }

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
            result.Write(State.Get(operation)!.Value.Value.Span);

        public bool Restore(StateTable state)
        {
            State = state;
            return true;
        }
    }
}
