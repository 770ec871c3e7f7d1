using System.Diagnostics;
using System.Reflection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Attacks;

/// <summary>Four silos with default options, grains, a filled key-value store and a ledger, and the attacker's keys.</summary>
/// <param name="keptFolder">Null for a temporary folder.</param>
/// <param name="hasLargeBatches">True for the options that the manual advises for distant members.</param>
internal sealed class AttackedFederation(string? keptFolder, int port, bool hasLargeBatches = false)
    : FederationRig<ChildProcess>(
        Directory.CreateDirectory(keptFolder ?? Path.Combine("artifacts", $"attacks-{Guid.NewGuid():N}")).FullName,
        Replicas,
        port,
        portsInRange: Replicas
    ),
        IAsyncDisposable
{
    public const int Replicas = 4;
    public const int FaultyReplica = Replicas - 1;

    private static readonly ProtocolOptions Defaults = new() { Cluster = new(Replicas) };

    private readonly HashSet<Delegate> _prepared = [];
    private EpochFollower? _connection;
    private PbftClient? _client;

    /// <summary>The name of <see cref="FounderKey"/> on the list of clients.</summary>
    public static string FounderName => "client";

    public static string FaultyMember => $"replica-{FaultyReplica}";

    /// <summary>The attacking client. It is a role authority, so that no operation is refused early.</summary>
    public KeyPair AttackerKey => field ??= KeyFile.LoadOrCreate(Path.Combine(Root, "attacker.pem"));

    /// <summary>A client of the cluster file, which may change the list of clients. It also prepares the attacks.</summary>
    public KeyPair FounderKey => field ??= Target.CreateKeys();

    public KeyPair FaultyAdminKey => field ??= KeyFile.Load(PathOf(FaultyMember, ConfigFolder.AdminKey));

    public ClusterTarget Target => new(new() { Folder = ClientFolder });

    public ClusterInfo Cluster => _connection!.Cluster;

    public ChildProcess FaultySilo => this[FaultyReplica];

    public IEnumerable<ChildProcess> CorrectSilos => Silos.Take(FaultyReplica);

    private IEnumerable<ChildProcess> Silos => Running.Select(replica => this[replica]);

    public async Task StartAsync()
    {
        await Console.Error.WriteLineAsync($"Starting a federation in {Root}");
        if (!Directory.Exists(Folder))
            await CreateKeysAsync(
                $"--service={GrainCall.Service},{KeyValueAttacks.Service}",
                "--option=LedgerMiB=1024",
                $"--option=MaxBatchBytes={(hasLargeBatches ? ProtocolOptions.DistantBatchBytes : Defaults.MaxBatchBytes)}",
                $"--option=MaxBatchSize={(hasLargeBatches ? ProtocolOptions.DistantBatchSize : Defaults.MaxBatchSize)}",
                "--role-authority",
                $"domain={GrainAttacks.OwnDomain} member={FaultyMember} keys={AttackerKey.ClientId} roles={string.Join(',', GrainAttacks.Roles)}"
            );
        await StartAllAsync();
        _connection = Target.Connect(Target.Cluster!, FounderKey);
        _client = _connection.CreateClient(FounderKey, new() { RequestTimeout = TimeSpan.FromMinutes(1) });

        using var honest = KeyFile.LoadOrCreate(PathOf(HonestCallers.KeyName));
        await CallAsync(
            IClientList.ServiceName,
            new AllowClient($"{honest.ClientId}", "benchmark", $"{KeyConsent.Create(honest, FounderName)}").Encode()
        );
        if (File.Exists(PathOf("filled")))
            return;
        await KeyValueAttacks.FillAsync(this);
        await GrainAttacks.FillAsync(this);
        await File.WriteAllTextAsync(PathOf("filled"), "");
    }

    public async Task WaitUntilReadyAsync()
    {
        foreach (var silo in Silos)
            await silo.WaitUntilAsync<bool>(static isReady => isReady, nameof(ProbedSilo.IsReady));
    }

    /// <summary>Waits until scheduled work has run, which would lower the next baseline.</summary>
    public Task WaitForScheduledWorkAsync() =>
        this[0].WaitUntilAsync<bool>(static hasWork => !hasWork, nameof(ProbedSilo.HasScheduledWork));

    /// <summary>Makes replica 0 the primary, so that the faulty replica stays a backup for the next two terms.</summary>
    public Task RotateToFirstAsync() =>
        Task.WhenAll(
            Silos.Select(static silo =>
                silo.WaitUntilAsync<bool>(static isFirst => isFirst, nameof(ProbedSilo.ResignUnlessFirst))
            )
        );

    /// <summary>Has the faulty member allow new keys, which then belong to its organisation.</summary>
    public async Task<KeyPair[]> AllowKeysAsync(int count)
    {
        using var member = KeyFile.Load(PathOf(FaultyMember, ConfigFolder.ClientKey));
        await using var connection = Target.Connect(Cluster, member);
        await using var client = connection.CreateClient(member, new());
        KeyPair[] keys = [.. Enumerable.Range(0, count).Select(static _ => KeyPair.Create())];
        foreach (var key in keys)
        {
            var allow = new AllowClient(
                $"{key.ClientId}",
                $"{key.ClientId}",
                $"{KeyConsent.Create(key, FaultyMember)}"
            );
            PbftOperationException.ThrowUnlessDone(
                (await client.For(IClientList.ServiceName).SubmitAsync([allow.Encode()])).Results[0]
            );
        }

        return keys;
    }

    /// <summary>Lets a stopped attack drain unthrottled, and leaves no debts that would weaken the next attack.</summary>
    public async Task ForgiveDebtsUntilAsync(Task drained)
    {
        for (var isDrained = false; !isDrained; )
        {
            await drained
                .WaitAsync(TimeSpan.FromMilliseconds(50))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            isDrained = drained.IsCompleted;
            await Task.WhenAll(Silos.Select(static silo => silo.AskAsync<bool>(nameof(ProbedSilo.ForgiveDebts))));
        }

        await drained;
    }

    /// <summary>Runs a preparation that several attacks share, unless it has run.</summary>
    public Task PrepareOnceAsync(Func<AttackedFederation, Task> prepare) =>
        _prepared.Add(prepare) ? prepare(this) : Task.CompletedTask;

    /// <summary>Orders an operation, and returns its result. Throws unless it succeeds.</summary>
    public async Task<byte[]> CallAsync(string service, byte[] operation) =>
        PbftOperationException
            .ThrowUnlessDone((await _client!.For(service).SubmitAsync([operation])).Results[0])
            .ToArray();

    /// <summary>Orders many operations, in any order. Throws unless all succeed.</summary>
    public Task CallAllAsync(string service, IEnumerable<byte[]> operations, int perRequest = 1000) =>
        Parallel.ForEachAsync(
            operations.Chunk(perRequest),
            new ParallelOptions { MaxDegreeOfParallelism = 4 },
            async (bundle, stop) =>
            {
                for (var done = 0; done < bundle.Length; )
                {
                    var outcome = await _client!.For(service).SubmitAsync([.. bundle[done..]], stop);
                    foreach (
                        var result in outcome.Results.TakeWhile(static result =>
                            result.Status != ExecutionStatus.NotExecuted
                        )
                    )
                    {
                        PbftOperationException.ThrowUnlessDone(result);
                        done++;
                    }
                }
            }
        );

    /// <summary>Returns by how much a <see cref="ProbedSilo.Count"/> of replica 0 grows during an attack.</summary>
    public async Task<long> CountAsync(string what, Func<Task> attack)
    {
        var before = await this[0].AskAsync<long>(nameof(ProbedSilo.Count), what);
        await attack();
        return await this[0].AskAsync<long>(nameof(ProbedSilo.Count), what) - before;
    }

    public async Task<StepReport> TakeLongestStepAsync()
    {
        var reports = await Task.WhenAll(
            CorrectSilos.Select(static silo => silo.AskAsync<StepReport>(nameof(ProbedSilo.TakeLongestStep)))
        );
        return reports.MaxBy(static report => report.LongestStep)!;
    }

    public async ValueTask DisposeAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        if (_connection is not null)
            await _connection.DisposeAsync();
        await KillAllAsync();
        if (keptFolder is null)
            Directory.Delete(Root, recursive: true);
    }

    protected override ChildProcess Launch(int replica, string[] arguments) =>
        new(Path.Combine(Root, $"replica-{replica}.log"), [nameof(ProbedSilo), .. arguments]);

    protected override Task WaitUntilServingAsync(int[] started) => WaitUntilReadyAsync();

    protected override Task KillAsync(ChildProcess silo) => Task.Run(silo.Dispose);

    protected override async Task<string> RunConsoleAsync(string[] arguments)
    {
        var console = GetType()
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static entry => entry.Key == "Console");
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [console.Value!, .. arguments]) { RedirectStandardOutput = true }
        )!;
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0
            ? output
            : throw new InvalidOperationException($"The console has failed. {output}");
    }
}
