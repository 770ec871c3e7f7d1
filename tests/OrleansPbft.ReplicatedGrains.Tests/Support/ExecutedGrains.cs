using System.Buffers;
using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// The states of replicas with grains and a small ledger. Unlike a tester, it executes whole batches.
/// </summary>
internal sealed class ExecutedGrains
{
    public static readonly ClientId Authority = new(1);

    private Dictionary<ClientId, long> _numbers = [];
    private readonly ReplicatedState[] _states;
    private Instant _sessionStart = new(0);

    public ExecutedGrains(params Type[] grains)
        : this(replicas: 1, new ServiceCollection(), grains) { }

    /// <param name="replicas">3, or 1 if the grains are deterministic.</param>
    public ExecutedGrains(int replicas, IServiceCollection services, params Type[] grains)
        : this(replicas, new() { Cluster = new(4), LedgerMiB = 16 }, services, grains) { }

    public ExecutedGrains(int replicas, ProtocolOptions options, IServiceCollection services, params Type[] grains)
        : this(replicas, options, services, members: null, grains) { }

    /// <param name="members">Those who share the quota, as in a federation; null for none.</param>
    public ExecutedGrains(
        int replicas,
        ProtocolOptions options,
        IServiceCollection services,
        QuotaMembers? members,
        Type[] grains
    )
    {
        var classes = new GrainClasses(grains, services.BuildServiceProvider());
        Profiler = classes.Profiler;
        _states = [.. Enumerable.Range(0, replicas).Select(_ => CreateState(classes, options, members))];
    }

    public ReplicatedGrainService Service => (ReplicatedGrainService)_states[0].Services[0];

    public LedgerService Ledger => (LedgerService)_states[0].Services[1];

    public ReplicatedState State => _states[0];

    public WorkClock Clock { get; } = new();

    /// <summary>The costs of the calls at all replicas together.</summary>
    public MethodProfiler Profiler { get; }

    /// <summary>The timestamp of the next batch. Sessions last until five minutes after its first value.</summary>
    public Instant Now { get; set; } = new(1);

    /// <summary>The steps of the last batch that was tried.</summary>
    public int Steps { get; private set; }

    /// <summary>The size of the outcomes in the last batch.</summary>
    public int OutcomeBytes { get; private set; }

    public Batch LastBatch { get; private set; } = BatchEncoding.Null;

    /// <summary>Is told of the calls that the replicas try; null for none.</summary>
    public ICallMonitor? Monitor { get; set; }

    /// <summary>Makes a call of the grain with the key "a".</summary>
    public static GrainCall CallOf<TGrain>(string method, params object[] arguments) =>
        new(
            typeof(TGrain).Name,
            "a",
            method,
            [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );

    /// <summary>Executes a call that must succeed, by default for the role authority.</summary>
    public OperationResult Call(GrainCall call, ClientId? client = null)
    {
        var result = Submit(client ?? Authority, call.Encode())[0];
        Assert.True(result.Status == ExecutionStatus.Done, $"{result}");
        return result;
    }

    /// <summary>Executes one request for the grains, as a batch of its own.</summary>
    public ImmutableArray<OperationResult> Submit(ClientId client, params IEnumerable<byte[]> operations) =>
        Execute(RequestOf(client, operations))[0];

    public Core.Request RequestOf(ClientId client, params IEnumerable<byte[]> operations)
    {
        var number = _numbers[client] = _numbers.GetValueOrDefault(client) + 1;
        return new(
            new(client, SessionId.Create(_sessionStart.Plus(TimeSpan.FromMinutes(5)), 1), number),
            [.. operations.Select(static operation => ServiceAddress.Add(operation, 0, 2))],
            new byte[1]
        );
    }

    /// <summary>Tries and executes one batch, and checks that the replicas stay equal.</summary>
    /// <returns>The results of each request. A request that was deferred has none.</returns>
    public ImmutableArray<OperationResult>[] Execute(params ImmutableArray<Core.Request> requests)
    {
        var draft = BatchEncoding.Encode(Now, requests);
        EndorsedTrial[] trials = [.. _states.Select((state, index) => Drafts.Try(state, draft, new(index), Monitor))];
        var batch = LastBatch = Drafts.Decide(trials);
        Steps = (int)trials[0].Calls.ToArray().Sum(static call => call.Work);
        OutcomeBytes = batch.Outcome!.Outcomes.Sum(static outcome => outcome.Length);
        Assert.InRange(OutcomeBytes, 0, _states[0].Options.MaxBatchOutcomeBytes);
        return Commit(batch, trials);
    }

    /// <summary>Executes a request for a service that needs no endorsements, such as the ledger.</summary>
    public ImmutableArray<OperationResult> ExecuteWithoutTrial(Core.Request request) =>
        Commit(BatchEncoding.Encode(Now, [request]), new EndorsedTrial?[_states.Length])[0];

    private ImmutableArray<OperationResult>[] Commit(Batch batch, EndorsedTrial?[] trials)
    {
        foreach (var (state, trial) in _states.Zip(trials))
        {
            Assert.True(
                state.Execute(
                    state.LastExecuted.Next,
                    batch,
                    View.Initial,
                    new(0),
                    new(),
                    InlineScheduler.Instance,
                    trial,
                    isOwnProposal: false
                )
            );
            if (state.IsCheckpointDue)
                Assert.True(state.TryCompleteCheckpoint(state.SealCheckpoint().TryBuild(state.Checkpoint.Rows)));
        }

        Assert.Single(_states.Select(static state => state.ComputeDigest()).Distinct());
        return [.. batch.Requests.Select(ResultsOf)];
    }

    /// <summary>Polls while the clock says that work is due, as a silo does. Returns the number of polls.</summary>
    public int RunScheduled()
    {
        var polls = 0;
        for (; Clock.Next.Due <= Instant.Max(Now, _states[0].LastTimestamp); polls++)
        {
            Assert.InRange(polls, 0, 500);
            Poll();
        }

        return polls;
    }

    /// <summary>Executes a silo's largest poll.</summary>
    public ImmutableArray<OperationResult> Poll() =>
        Submit(Authority, Enumerable.Repeat(GrainCall.Remind.Encode(), WorkScheduler.MaxPollItems));

    /// <summary>Makes the first replica forget all that is not in its state.</summary>
    public void RestartFirst() => Assert.True(Service.Restore(Service.State));

    /// <summary>Makes a replica with other classes, which begins with this one's table of the grains.</summary>
    public ExecutedGrains UpgradeTo(string[] removals, params Type[] grains) =>
        UpgradeTo(State.Options, removals, grains);

    /// <summary>Like the other overload, with other options, such as a raised FormatVersion.</summary>
    public ExecutedGrains UpgradeTo(ProtocolOptions options, string[] removals, params Type[] grains)
    {
        var next = new ExecutedGrains(replicas: 1, options, new ServiceCollection(), grains) { Now = Now };
        next.Service.Removals = new(removals);
        Assert.True(next.State.Restore(State.TakeSnapshot()));
        (next._sessionStart, next._numbers) = (_sessionStart, new(_numbers));
        return next;
    }

    /// <summary>Advances the time, and gives all clients new sessions.</summary>
    public void Wait(TimeSpan time)
    {
        _sessionStart = Now = Now.Plus(time);
        _numbers.Clear();
    }

    /// <summary>True if a client that asks for the ledger entry of a call gets that call and its result.</summary>
    public bool IsInLedgerFor(ClientId reader, OperationResult call)
    {
        var (command, answer) = (new ReadEntry(call.LedgerIndex!.Value, 0).Encode(), new ArrayBufferWriter<byte>());
        Ledger.BeginRequest();
        Ledger.Query(command, reader, answer);
        return answer.WrittenCount > EntryPart.HeadBytes;
    }

    private ImmutableArray<OperationResult> ResultsOf(Core.Request request)
    {
        if (_states[0].Answer(request, View.Initial, default) is not { } reply)
            return [];
        Assert.True(OperationResults.TryRead(reply.Results, out var results));
        return results;
    }

    private ReplicatedState CreateState(GrainClasses classes, ProtocolOptions options, QuotaMembers? members)
    {
        var service = new ReplicatedGrainService(classes, Clock)
        {
            Options = options,
            RoleAuthority = [Authority],
            Members = new(["member"], []),
        };
        var ledger = new LedgerService(options, [GrainCall.Service, ILedger.ServiceName], [service], [Authority])
        {
            Retention = 128 << 10,
        };
        return new(options, default, service, ledger) { QuotaMembers = members };
    }
}
