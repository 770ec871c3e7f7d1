namespace OrleansPbft.Core;

/// <summary>
/// Runs the calls of a <see cref="Core.Draft"/> on a snapshot before they are ordered, and computes the
/// <see cref="CallOutcome"/> of each (docs/internals/endorsement.md#each-call-stands-alone).
/// </summary>
/// <remarks>
/// <para><b>No call is undone because of its neighbours.</b> Only <see cref="MayBegin"/> knows what earlier calls have
/// used. A call that begins may use its full limits, and its outcome stands regardless of later calls.</para>
/// <para>A call that does not begin is <em>skipped</em>, with the rest of its request. Replicas need not decide that
/// alike (see <see cref="Verdict.ProvesFailure"/>). If a request's first call is skipped, the batch refuses or defers
/// the request. Otherwise its skipped calls are <see cref="ExecutionStatus.NotExecuted"/>.</para>
/// </remarks>
internal sealed class Trial : ServiceJob
{
    private readonly bool[] _admitted;
    private readonly OperationContext _start;
    private readonly TriedCall[] _calls;
    private readonly Digest[] _chain;
    private readonly Dictionary<ClientId, long> _workByClient = [];
    private volatile int _finished;
    private int _outcomeBytes;
    private bool _isOverdue;

    /// <param name="admitted">For each request that is tried, whether the batch will execute it.</param>
    /// <param name="start">The context of the batch's first operation, without client and seed.</param>
    public Trial(ServiceSandbox sandbox, Batch draft, bool[] admitted, OperationContext start, Digest basis)
        : base(sandbox)
    {
        Draft = draft;
        Base = basis;
        SeedAt = position => OperationRunner.SeedOf(draft.Digest, position);
        _admitted = admitted;
        _start = start;
        _calls = new TriedCall[draft.Requests.Take(admitted.Length).Sum(static request => request.Operations.Length)];
        _chain = new Digest[_calls.Length];
    }

    public Batch Draft { get; }

    public SequenceNumber Sequence => _start.Sequence;

    /// <inheritdoc cref="Endorsement.Base"/>
    public Digest Base { get; }

    /// <summary>The limit at which the trial has last skipped a call.</summary>
    public BatchLimit Limit { get; private set; }

    /// <summary>Gives the seed of the call at a position. By default it follows from the draft's digest.</summary>
    public Func<int, ulong> SeedAt { get; set; }

    /// <summary>Endorses the calls that are finished or skipped so far. Any thread may ask.</summary>
    public EndorsedTrial Endorse(ReplicaId self)
    {
        var count = _finished;
        return new(
            Draft,
            _calls.AsMemory(0, count),
            new(Sequence, Draft.Digest, Base, [.. _chain.AsSpan(0, count)], self)
        );
    }

    protected override void RunOperations(ICallMonitor? monitor)
    {
        foreach (var (request, isAdmitted) in Draft.Requests.Zip(_admitted))
        {
            var end = _finished + request.Operations.Length;
            if (isAdmitted)
                Run(request, monitor);
            while (_finished < end)
                Append(TriedCall.Skipped);
        }
    }

    private void Run(Request request, ICallMonitor? monitor)
    {
        var client = request.Id.Client;
        var first = _start with { Client = client, Position = _finished };
        Sandbox.Results.Start(request.Operations.Length);
        for (var i = 0; i < request.Operations.Length && MayBegin(client); i++)
        {
            if (i == 0)
                monitor?.OnRequest(request.Id);
            var call = Sandbox.Run(request.Operations[i], first.At(i) with { Seed = SeedAt(_finished) }, monitor);
            Invariant.Require(call.Outcome.Length <= Sandbox.Options.MaxOutcomeBytes, "an outcome is within its limit");
            Sandbox.Results.Add(call.Result.Status, call.Result.Data.Span);
            _workByClient[client] = _workByClient.GetValueOrDefault(client) + StepsOf(call);
            _isOverdue = monitor?.IsOverdue == true;

            // An idle poll has no writes. It needs an outcome only if its request would otherwise be deferred.
            if (!call.IsIdle || i == 0)
                Append(call);
            if (call.IsIdle || monitor?.IsTurnOver == true)
                return;
        }
    }

    /// <summary>However large a batch may be, one very long call ends its client's turn.</summary>
    private long StepsOf(TriedCall call) =>
        call.Work >= Sandbox.Options.MaxClientWork ? Sandbox.Options.MaxClientSteps : call.Work;

    private bool MayBegin(ClientId client)
    {
        var limits = Sandbox.Options;
        var limit =
            _isOverdue ? BatchLimit.Time
            : _outcomeBytes + limits.MaxOutcomeBytes > limits.MaxBatchOutcomeBytes ? BatchLimit.Outcomes
            : Sandbox.WrittenWeight >= limits.MaxTrialWeight ? BatchLimit.Memory
            : _workByClient.GetValueOrDefault(client) >= limits.MaxClientSteps ? BatchLimit.Steps
            : BatchLimit.None;
        Limit = limit == BatchLimit.None ? Limit : limit;
        return limit == BatchLimit.None && !Sandbox.Results.IsFull;
    }

    private void Append(TriedCall call)
    {
        var position = _finished;
        _calls[position] = call;
        _chain[position] = Endorsement.Extend(position == 0 ? Base : _chain[position - 1], call.Outcome.Span);
        _outcomeBytes += call.Outcome.Length;
        _finished = position + 1;
    }
}
