using System.Diagnostics.Metrics;
using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Gateway;
using OrleansPbft.Server;

namespace OrleansPbft.Circles;

/// <summary>Runs the engine of a party, or the client of a guest, on a <see cref="CircleFolder"/>, and serves its socket.</summary>
internal sealed partial class HostService : BackgroundService, IGrainServiceObserver
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    private readonly Stack<IDisposable> _owned = [];
    private readonly IPbftClient _cluster;
    private readonly IHostApplicationLifetime _lifetime;
    private readonly ILogger _log;
    private readonly FailureLog _failures;
    private readonly Charter _charter;
    private readonly string _name;
    private readonly CircleEngine? _engine;
    private readonly Func<CancellationToken, Task> _run;
    private readonly WebApplication _socket;
    private string? _retried;

    /// <exception cref="InvalidDataException">The folder lacks keys or a charter.</exception>
    /// <exception cref="IOException">Another host uses the folder.</exception>
    public HostService(string path, IPbftClient cluster, PrivateProgram program, IServiceProvider services)
    {
        (_cluster, _lifetime) = (cluster, services.GetRequiredService<IHostApplicationLifetime>());
        _log = new EscapingLogger(services.GetRequiredService<ILoggerFactory>().CreateLogger("OrleansPbft.Circles"));
        _failures = new(TimeProvider.System, _log);
        try
        {
            var folder = Own(new CircleFolder(path));
            var charters = folder.ReadCharters();
            var places = (
                from charter in charters
                let place = folder.FindIn(charter.Participants)
                where place is not null
                select (Charter: charter, place.Value.Self, place.Value.Keys)
            ).ToArray();
            if (places is not [.., var own])
                throw new InvalidDataException(
                    $"{folder.Location} has not accepted a charter with its keys. Add --charter and --fingerprint."
                );
            Own(
                FileLock.TryAcquire(Path.Combine(folder.Location, "lock"))
                    ?? throw new IOException($"A host already runs in {folder.Location}. Stop it first.")
            );
            (_charter, _name) = (charters[^1], own.Self.Name);
            var classes = new GrainClasses(program.Classes, services);
            IPbftClient client;
            if (own.Self.IsGuest)
            {
                var guest = new CircleGuest(cluster, own.Charter, own.Keys, time: null);
                (client, _run) = (guest.Client, guest.RunAsync);
            }
            else
            {
                var copy = Own(CircleCopy.Open(folder.Copy));
                _engine = Own(
                    new CircleEngine(cluster, own.Charter, own.Keys, classes, program.Identity, copy)
                    {
                        Observer = this,
                        OnRetrying = OnRetrying,
                        OnCall = new CircleSpans().OnRun,
                    }
                );
                foreach (var other in charters.Where(charter => charter != own.Charter))
                    _engine.Accept(other, folder.FindIn(other.Participants)?.Keys);
                (client, _run) = (_engine.Client, _engine.RunAsync);
                CircleMetrics.Observe(services.GetRequiredService<IMeterFactory>().Create(PbftTelemetry.Name), () =>
                    Describe(_engine.Status.Queue)
                );
            }

            Identity = new(
                new(UInt128.Parse(_charter.Circle, NumberStyles.HexNumber, null)),
                client.Id,
                CircleCaller.MaxCallBytes
            );
            Client = new HostedClient(client, Identity.Circle, own.Self.IsGuest ? classes.Contracts : null);
            _socket = Own(HostSocket.Create(folder.Location, this));
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public HostIdentity Identity { get; }

    public IPbftClient Client { get; }

    /// <summary>Why the host has ended by itself; null if it has not.</summary>
    public string? Failure { get; private set; }

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        await base.StartAsync(cancellationToken);
        await _socket.StartAsync(cancellationToken);
        LogStarted(_log, _name, _charter.Circle, _charter.Fingerprint);
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await _socket.StopAsync(new(canceled: true)); // long polls would hold it up, and callers retry with their ids
        await base.StopAsync(cancellationToken);
    }

    public async Task<CircleStatusDocument> ReadStatusAsync(CancellationToken cancellationToken) =>
        Describe(await QueueStatus.ReadAsync(_cluster, _charter.Circle, cancellationToken));

    /// <returns>The folder of the copy that was set aside.</returns>
    /// <exception cref="NotSupportedException">The circle was not rolled back.</exception>
    public string AcceptRollback() =>
        _engine is { Status.State: HostState.RolledBack }
            ? _engine.AcceptRollback()!
            : throw new NotSupportedException("This host has found no roll-back, so there is nothing to accept.");

    public void OnRequestFailed(Exception failure) => LogRequestFailed(_log, failure);

    public override void Dispose()
    {
        base.Dispose();
        while (_owned.TryPop(out var owned))
            owned.Dispose();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var (running, logged) = (_run(stoppingToken), new HashSet<string>());
        while (!running.IsCompleted)
        {
            await running
                .WaitAsync(WatchInterval, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_engine?.Status is not { State: not HostState.Starting } status)
                continue;
            if (status.State == HostState.WrongBuild)
            {
                Failure = status.Problem;
                _lifetime.StopApplication();
                break;
            }

            var findings = CircleFindings.Of(Describe(status.Queue));
            foreach (var finding in findings.Where(finding => !logged.Contains(WordsOf(finding))))
                LogFinding(_log, finding.Cause, finding.Remedy);
            if (findings is [] && logged.Count > 0)
                LogHealthy(_log);
            logged = [.. findings.Select(WordsOf)];
        }

        await running;

        // A finding is not logged again when only its numbers change, as in each second of a restore.
        static string WordsOf(Finding finding) => string.Concat(finding.Cause.Where(char.IsLetter));
    }

    [LoggerMessage(
        7001,
        LogLevel.Information,
        "Hosting {Participant} in the circle {Circle}, with the charter {Fingerprint}"
    )]
    private static partial void LogStarted(ILogger log, string participant, string circle, string fingerprint);

    [LoggerMessage(7002, LogLevel.Warning, "{Cause} {Remedy}")]
    private static partial void LogFinding(ILogger log, string cause, string remedy);

    [LoggerMessage(7003, LogLevel.Information, "The circle runs, and nothing needs attention")]
    private static partial void LogHealthy(ILogger log);

    [LoggerMessage(7004, LogLevel.Warning, "A request to the cluster has failed, and is retried: {Reason}")]
    private static partial void LogRetrying(ILogger log, string reason);

    [LoggerMessage(7005, LogLevel.Error, "A request of a local program has failed")]
    private static partial void LogRequestFailed(ILogger log, Exception failure);

    void IGrainServiceObserver.OnFailed(string call, Exception failure) => _failures.Report(call, failure);

    void IGrainServiceObserver.OnEnded(GrainOperationTrace operation) { }

    void IGrainServiceObserver.OnOutboxChanged() { }

    private void OnRetrying(Exception failure)
    {
        if (Interlocked.Exchange(ref _retried, failure.Message) != failure.Message)
            LogRetrying(_log, failure.Message);
    }

    private CircleStatusDocument Describe(QueueStatus? queue)
    {
        const int RecentBatches = 100;
        const double SilentSeconds = 5;
        var own = _engine?.Status;
        var settled = queue?.Settled ?? 0;
        var oldest = Math.Max(0, (DateTimeOffset.UtcNow - queue?.OldestWaiting)?.TotalSeconds ?? 0);
        return new(
            _charter.Circle,
            queue?.Fingerprint ?? _charter.Fingerprint,
            _name,
            $"{own?.State ?? (queue is null ? HostState.Starting : HostState.Running)}",
            own is null && queue is not null && queue.Fingerprint != _charter.Fingerprint
                ? $"This guest's calls wait, because its charter {_charter.Fingerprint} is not the one in force."
                : own?.Problem,
            _charter.Needed,
            settled,
            queue?.Waiting ?? 0,
            oldest,
            [
                .. from party in queue?.Parties ?? []
                select new PartyDocument(
                    party.Name,
                    party.LastVoted,
                    // If the others can settle without a party, no batch waits for it.
                    (party.IsSilent && oldest >= SilentSeconds)
                        || party.LastVoted + RecentBatches < settled,
                    party.LastDiffered > Math.Max(0, settled - RecentBatches) ? party.LastDiffered : null,
                    IsAwaited: !party.HasApproved && queue!.Parties.Any(static other => other.HasApproved),
                    party.Build
                ),
            ]
        );
    }

    private T Own<T>(T owned)
        where T : IDisposable
    {
        _owned.Push(owned);
        return owned;
    }
}
