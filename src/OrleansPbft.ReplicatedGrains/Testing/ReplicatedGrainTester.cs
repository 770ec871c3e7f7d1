using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Testing;

/// <summary>
/// Runs replicated grains in a unit test, without a cluster. It is a client, with the limits and exceptions of a
/// cluster that has the default options. Two replicas execute each call.
/// </summary>
/// <remarks>
/// If they differ in result, state or steps, the call throws <see cref="ReplicasDisagreeException"/>. Thread-safe.
/// </remarks>
public sealed class ReplicatedGrainTester : IPbftClient, IFailureSource
{
    private readonly Lock _gate = new();
    private readonly Type[] _grains;
    private readonly GrainClasses _classes;
    private readonly TestReplica _first;
    private Func<TestOperation, TestOutcome> _second;
    private long _sequence;
    private TaskCompletionSource _ordered = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Runs grains whose constructors ask for services.</summary>
    /// <param name="services">What the grains inject, except states, loggers, the time and the grain factory.</param>
    /// <param name="grains">The classes of the grains.</param>
    /// <exception cref="NotSupportedException">A class is invalid. The message lists all problems.</exception>
    public ReplicatedGrainTester(IServiceProvider? services, params Type[] grains)
    {
        var classes = _classes = new GrainClasses(grains, services ?? new ServiceCollection().BuildServiceProvider());
        (_grains, _first, _second) = (grains, new(classes), new TestReplica(classes).Run);
    }

    /// <summary>Runs grains whose constructors ask for no services of the application.</summary>
    /// <inheritdoc cref="ReplicatedGrainTester(IServiceProvider, Type[])"/>
    public ReplicatedGrainTester(params Type[] grains)
        : this(null, grains) { }

    /// <summary>The agreed time of the next call. It changes only when the test sets it.</summary>
    public DateTimeOffset Time { get; set; } = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    /// <summary>Who signs the next call. At first it is a client without a name.</summary>
    public ClientId Client { get; set; } = new(1);

    /// <summary>The names of the members that grains can ask. At first they are those of a local cluster of four.</summary>
    public IReadOnlyList<string> Members { get; set; } = [.. Enumerable.Range(0, 4).Select(MemberKeys.LocalName)];

    /// <summary>What the grain threw in the last call, with its stack trace; null if it threw nothing.</summary>
    public Exception? LastFailure { get; private set; }

    private long Microseconds => (Time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    /// <summary>Makes the client of this name sign the next calls, and gives it exactly these roles.</summary>
    /// <returns>Its id, which depends only on the name.</returns>
    public ClientId SignInAs(string name, params string[] roles)
    {
        var client = ClientId.Of(Encoding.UTF8.GetBytes(name));
        var call = GrainCall.SetRoles($"{client}", name, roles);
        PbftOperationException.ThrowUnlessDone(Run(call.Encode(), TestReplica.Authority, isOrdered: true));
        return Client = client;
    }

    /// <summary>Lets the client of the last <see cref="SignInAs"/> call for users. Null takes that away.</summary>
    public void AllowUsers(UserGrant? users) =>
        PbftOperationException.ThrowUnlessDone(
            Run(GrainCall.AllowUsers($"{Client}", users).Encode(), TestReplica.Authority, isOrdered: true)
        );

    /// <summary>Runs the reminders, one-way calls and items of streams due at <see cref="Time"/>, and those that they cause.</summary>
    /// <exception cref="PbftOperationException">One of them failed. The others have run.</exception>
    public void RunReminders()
    {
        const int MaxRounds = 1000;
        string? problem = null;
        for (var round = 0; ; round++)
        {
            var answer = Run(GrainCall.Remind, isReadOnly: false).Deserialize<ReminderAnswer>(GrainClient.Json)!;
            if (_first.Failure is OperationRejectedException failure)
                problem ??= GrainClient.SplitDetails(failure.Message).Message;
            if (round == MaxRounds)
                problem ??= "Reminders or one-way calls cause each other without end.";
            if (answer.Next is null || answer.Next > Microseconds || round == MaxRounds)
                break;
        }

        if (problem is not null)
            throw new PbftOperationException(OperationStatus.Rejected, problem);
    }

    /// <summary>Plays the members: answers the waiting requests of a type, and then calls <see cref="RunReminders"/>.</summary>
    /// <param name="handler">Gets a request and the member's name. It may throw an <see cref="OutboxRefusedException"/>.</param>
    /// <param name="members">Those that answer; all if there are none.</param>
    /// <returns>How often the handler was called.</returns>
    public int AnswerOutbox<TRequest, TAnswer>(Func<TRequest, string, TAnswer> handler, params string[] members)
        where TRequest : IOutboxRequest<TAnswer>
    {
        ArgumentNullException.ThrowIfNull(handler);
        ArgumentNullException.ThrowIfNull(members);
        var (typed, calls) = (
            OutboxHandler.Create<TRequest, TAnswer>(
                (request, context) => Task.FromResult(handler(request, context.Member))
            ),
            0
        );
        foreach (var member in members is [] ? Members : members)
        {
            OutboxRequest[] waiting;
            lock (_gate)
                waiting = [.. _first.Outbox.For(member, default).Where(one => one.Name == typed.Name)];
            foreach (var request in waiting)
            {
                var answer = typed.RunAsync(
                    request,
                    new(request.Id, member, 1, _classes.Services, default),
                    new ClientGrainFactory(this).Reader
                );
                Run(GrainCall.Answer(request.Id, answer.GetAwaiter().GetResult(), []), isReadOnly: false);
                calls++;
            }
        }

        RunReminders();
        return calls;
    }

    /// <summary>Writes all that the grains have stored, as the JSON Lines of <c>pbft backup export</c>.</summary>
    /// <remarks>Keep that in a file, so that the tests of the next version can <see cref="Import"/> it.</remarks>
    public string Export()
    {
        lock (_gate)
            return _first.Export();
    }

    /// <summary>
    /// Replaces the state by one that another version of the grains has stored, with the checks of an upgrade. That
    /// includes the reminders, the events, and the clients' names and roles.
    /// </summary>
    /// <param name="lines">The text of an <see cref="Export"/>, or of <c>pbft backup export</c>.</param>
    /// <exception cref="InvalidDataException">A line is malformed, or these classes would lose a value. Nothing has changed.</exception>
    public void Import(string lines)
    {
        ArgumentNullException.ThrowIfNull(lines);
        lock (_gate)
        {
            if (StoredStateCheck.FindLosses(_classes, _first.Parse(lines)) is [_, ..] losses)
                throw new InvalidDataException(
                    $"An upgrade to these classes would be refused.\n{string.Join('\n', losses)}"
                );
            Run(GrainCall.WhoAmI.Encode(), Client, isOrdered: true, lines);
            _sequence = Math.Max(_sequence, _first.LastPublished);
        }
    }

    /// <summary>
    /// Moves the second replica to a process of its own, with another time zone, culture, log level and set of CPU
    /// instructions, and without this one's static fields. Call it before the first call.
    /// </summary>
    /// <param name="addServices">
    /// Registers what the grains inject in that process. It must be a static method, or a lambda that captures nothing.
    /// </param>
    /// <returns>A handle that kills the process when it is disposed.</returns>
    /// <exception cref="InvalidOperationException">A call was made already, or the process cannot start.</exception>
    public IDisposable UseSecondProcess(Action<IServiceCollection>? addServices = null)
    {
        lock (_gate)
        {
            if (_sequence > 0)
                throw new InvalidOperationException(
                    $"Call {nameof(UseSecondProcess)} before the first call of a grain."
                );
            var process = new TestProcess(_grains, addServices);
            _second = process.Run;
            return process;
        }
    }

    IPbftClient IPbftClient.For(string service) =>
        service == GrainCall.Service
            ? this
            : throw new ArgumentException("A tester has only replicated grains.", nameof(service));

    Task<BundleOutcome> IPbftClient.SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: true);

    Task<BundleOutcome> IPbftClient.QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: false);

    async Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken)
    {
        Task ordered;
        lock (_gate)
            ordered = _first.IsAwaited(operation.Span, Client) ? _ordered.Task : Task.CompletedTask;
        await ordered.WaitAsync(cancellationToken);
    }

    // The task is complete already, because the tester answers synchronously.
    internal JsonElement Run(GrainCall call, bool isReadOnly) =>
        new GrainClient(this).AskAsync(call, isReadOnly, CancellationToken.None).GetAwaiter().GetResult().Value;

    private Task<BundleOutcome> Answer(IReadOnlyList<ReadOnlyMemory<byte>> operations, bool isOrdered)
    {
        OperationResult[] results = [.. operations.Select(operation => Run(operation.ToArray(), Client, isOrdered))];
        // Like a real client, it orders a read that the replicas refuse.
        return !isOrdered && results.Any(static one => one.Status == OperationStatus.Rejected)
            ? Answer(operations, isOrdered: true)
            : Task.FromResult(
                new BundleOutcome([.. results], default, new(_sequence), new(0b11))
                {
                    Path = isOrdered ? AnswerPath.Ordered : AnswerPath.Quorum,
                }
            );
    }

    private OperationResult Run(byte[] call, ClientId client, bool isOrdered, string? import = null)
    {
        if (call.Length > _first.Options.MaxRequestBytes)
            throw new ArgumentException(
                $"The call takes {call.Length} bytes, and a request may have {_first.Options.MaxRequestBytes} (MaxRequestBytes).",
                nameof(call)
            );
        lock (_gate)
        {
            var operation = new TestOperation(
                call,
                client.Value,
                Microseconds,
                isOrdered ? ++_sequence : 0,
                import,
                [.. Members]
            );
            var (first, second) = (_first.Run(operation), _second(operation));
            var difference =
                !first.Results.AsSpan().SequenceEqual(second.Results)
                    ? $"One answers {first.Read()}, and the other {second.Read()}."
                : first.State != second.State ? "Both answer the same, but their states differ."
                : first.Work != second.Work ? $"One takes {first.Work} steps, and the other {second.Work}."
                : null;
            if (difference is not null)
                throw new ReplicasDisagreeException(
                    $"Two replicas would disagree on {GrainCall.NameIn(call)}. {difference} See docs/guides/determinism.md."
                );
            if (isOrdered)
                Interlocked.Exchange(ref _ordered, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
            if (isOrdered || GrainCall.Decode(call).Grain.Length > 0) // subscribers read in the background
                LastFailure = _first.Failure?.InnerException ?? _first.Failure;
            return first.Read();
        }
    }
}

/// <summary>The replicas of a <see cref="ReplicatedGrainTester"/> differ, so a grain is not deterministic.</summary>
/// <param name="message">The call, and what differs.</param>
public sealed class ReplicasDisagreeException(string message) : Exception(message);
