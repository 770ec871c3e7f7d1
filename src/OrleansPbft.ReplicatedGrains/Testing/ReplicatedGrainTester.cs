namespace OrleansPbft.Testing;

/// <summary>
/// Runs replicated grains in a unit test, without a cluster. The tester acts as a client, with the limits and
/// exceptions of a cluster that has the default options.
/// </summary>
/// <remarks>
/// Two replicas run each call. If they differ in their result or their changes, the call changes nothing, and throws a
/// <see cref="ReplicasDisagreeException"/> that describes what differed. The tester is thread-safe.
/// </remarks>
/// <example>
/// <code>
/// var tester = new ReplicatedGrainTester(typeof(Account));
/// var account = tester.GetGrain&lt;IAccount&gt;("alice");
/// await account.Deposit(100);
/// Assert.Equal(100, await account.GetBalance());
/// </code>
/// </example>
public sealed class ReplicatedGrainTester : IPbftClient, IFailureSource
{
    private readonly Lock _gate = new();
    private readonly Type[] _grains;
    private readonly GrainClasses _classes;
    private readonly TestReplica _first;
    private readonly List<Func<TestOperation, TestOutcome>> _replicas;
    private long _sequence;
    private string[] _removals = []; // of the last import
    private bool _isForImport;
    private bool _hasImported;
    private bool _hasNamed;
    private DateTimeOffset? _time = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero); // null for the machine's clock
    private TaskCompletionSource _ordered = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates a tester for grains that inject services.</summary>
    /// <param name="services">
    /// The services that the grains inject. The tester itself supplies states, collections, loggers, the time and the
    /// grain factory.
    /// </param>
    /// <param name="grains">The classes of the grains.</param>
    /// <exception cref="NotSupportedException">A class is invalid. The message lists all problems.</exception>
    public ReplicatedGrainTester(IServiceProvider? services, params Type[] grains)
    {
        _grains = TestCircle.AddTo(grains);
        var classes = _classes = new GrainClasses(_grains, services ?? new ServiceCollection().BuildServiceProvider());
        _first = new(classes);
        _replicas = [_first.Run, new TestReplica(classes).Run];
    }

    /// <summary>Creates a tester for grains that inject no services of the application.</summary>
    /// <inheritdoc cref="ReplicatedGrainTester(IServiceProvider, Type[])"/>
    public ReplicatedGrainTester(params Type[] grains)
        : this(null, grains) { }

    /// <summary>
    /// The time that grains see in the next call. The time starts at noon UTC on 1 January 2026, and changes only when
    /// the test sets it. After <see cref="UseForImport"/>, it follows the machine's clock until it is set.
    /// </summary>
    public DateTimeOffset Time
    {
        get => _time ?? DateTimeOffset.UtcNow;
        set => _time = value;
    }

    /// <summary>The client that the grains see as the caller. The default is a client without a name or roles.</summary>
    public ClientId Client { get; set; } = new(1);

    /// <summary>
    /// The names of the simulated members, to which grains can send requests through their <see cref="GrainOutbox"/>.
    /// The default is <c>replica-0</c> to <c>replica-3</c>.
    /// </summary>
    public IReadOnlyList<string> Members { get; set; } = [.. Enumerable.Range(0, 4).Select(MemberKeys.LocalName)];

    /// <summary>What the grain threw in the last call, with its stack trace; null if it threw nothing.</summary>
    public Exception? LastFailure { get; private set; }

    /// <summary>What private grains have disclosed, the oldest first. Subscribers get it in <see cref="RunScheduledWork"/>.</summary>
    public IReadOnlyList<Disclosure> Disclosures { get; private set; } = [];

    /// <summary>Makes the replicas behave as if the state had reached its quota.</summary>
    internal bool IsStateFull { get; set; }

    internal int FormatVersion { get; set; } = FormatVersions.Newest;

    /// <summary>The rows of the first replica.</summary>
    internal ServiceState Values => _first.Values;

    ClientId IPbftClient.Id => Client;

    IPbftClient IPbftClient.Signer => this;

    Sealer IPbftClient.Sealer => new(SealedArguments.CreateStandIn(Client));

    bool IPbftClient.ReachesPrivateGrains => true;

    private long Microseconds => (Time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    /// <summary>Makes the client of this name sign the next calls, and gives it exactly these roles.</summary>
    /// <remarks>A name such as <c>ada@bank</c> gives the client a domain. Every domain has every role here.</remarks>
    /// <returns>The client's id, which depends only on the name.</returns>
    /// <exception cref="PbftOperationException">
    /// There are more than 32 roles, or the name or a role is not 1 to 64 ASCII letters, digits and the signs <c>- _ .
    /// @ :</c>.
    /// </exception>
    public ClientId SignInAs(string name, params string[] roles) => Client = Name(name, roles);

    /// <summary>Enrolls a user who signs each call, with a relay named <c>relay@</c> and the user's domain.</summary>
    /// <param name="name">A name with a domain, such as <c>ada@bank</c>. The user's key depends only on the name.</param>
    /// <param name="roles">All roles of the user.</param>
    /// <returns>The user's client. It receives no receipts, because a tester has no ledger.</returns>
    /// <exception cref="PbftOperationException">The name has no domain or is taken, or the name or a role is malformed.</exception>
    public SigningClient EnrollSigningUser(string name, params string[] roles)
    {
        using var key = KeyPair.FromSecret(SHA256.HashData(Encoding.UTF8.GetBytes(name)));
        ChangeRoles(GrainCall.SetRoles($"{key.ClientId}", name, roles, isRelayed: true));
        var relay = Name($"relay@{Domain.In(name)}", []);
        return new(key.ToECDsa(), new TestRelay(this, relay));
    }

    /// <summary>Gives a domain a new sealing key, and publishes it. Values that were sealed before need the old key.</summary>
    /// <returns>The key that opens the values for that domain.</returns>
    /// <exception cref="PbftOperationException">The domain's name is malformed.</exception>
    public SealingKey CreateSealingKey(string domain)
    {
        var key = SealingKey.Create();
        using var authority = SealedArguments.CreateStandIn(TestReplica.Authority);
        var before = Run(GrainCall.GetSealingKey(domain), isReadOnly: true)
            .Deserialize<PublishedKey[]>(GrainClient.Json);
        var version = before is [var last] ? last.Version : 0;
        _hasNamed = true;
        ChangeRoles(GrainCall.SetSealingKey(PublishedKey.Create(domain, version + 1, key.PublicKey, authority)));
        return key;
    }

    /// <summary>Lets the current <see cref="Client"/> make calls on behalf of users. Null revokes the grant.</summary>
    /// <exception cref="PbftOperationException">
    /// The client has no name (call <see cref="SignInAs"/> first), or the grant is malformed.
    /// </exception>
    public void AllowUsers(UserGrant? users) => ChangeRoles(GrainCall.AllowUsers($"{Client}", users));

    /// <summary>
    /// Runs the reminders, one-way calls, stream deliveries and outbox callbacks that are due at <see cref="Time"/>,
    /// including the work that they make due in turn. After an <see cref="Import"/>, it also migrates the grains and fills new indexes.
    /// </summary>
    /// <exception cref="PbftOperationException">
    /// Some of the work failed, in which case the rest has still run. Or work was still due after 100,000 items. A failed
    /// one-way call, and a failed stream item that no error handler takes, waits for <see cref="RetryFailedWork"/>.
    /// </exception>
    /// <exception cref="ReplicasDisagreeException">
    /// The replicas differ on some of the work. That work is postponed, as in a cluster, and the rest has run.
    /// </exception>
    /// <example>
    /// <code>
    /// tester.Time += TimeSpan.FromDays(1);
    /// tester.RunScheduledWork();
    /// </code>
    /// </example>
    public void RunScheduledWork()
    {
        const int MaxItems = 100_000;
        OperationRejectedException? firstFailure = null;
        string? difference = null;
        var isDue = true;
        for (var items = 0; isDue && items <= MaxItems; items++)
        {
            var result = Run(GrainCall.Remind.Encode(), Client, isOrdered: true, import: null, out var found);
            difference = found ?? difference;
            firstFailure ??= _first.Failure as OperationRejectedException;
            isDue = !result.Data.Span.SequenceEqual("false"u8);
        }

        LastFailure = firstFailure?.InnerException ?? firstFailure;
        if (difference is not null)
            throw new ReplicasDisagreeException(difference);
        if (firstFailure is not null || isDue)
            throw new PbftOperationException(
                ExecutionStatus.Rejected,
                GrainClient
                    .SplitDetails(firstFailure?.Message ?? "Reminders or one-way calls cause each other without end.")
                    .Message
            );
    }

    /// <summary>
    /// Runs the failed one-way calls and stream items again, the oldest first, as <c>pbft grains failed retry --all</c>
    /// does. Then runs the reminders and other work that wait for their next attempt. The work that they schedule waits
    /// for <see cref="RunScheduledWork"/>.
    /// </summary>
    /// <returns>How many have run.</returns>
    /// <exception cref="PbftOperationException">Some have failed again, and stay stored. The rest has still run.</exception>
    public int RetryFailedWork()
    {
        WorkDecision[] decisions;
        lock (_gate)
            decisions =
            [
                .. from failed in ListFailedWork()
                where failed.Missed == 0
                select new WorkDecision(Members[0], failed.Id, Discards: false),
                .. from work in new RetriedWork(Values).After("")
                select new WorkDecision(Members[0], default, Discards: false) { Retried = RetriedWork.IdOf(work) },
            ];
        (PbftOperationException Refusal, Exception? Thrown)? first = null;
        var count = 0;
        foreach (var decision in decisions)
        {
            var result = Decide(decision);
            if (result.Status != ExecutionStatus.Done)
                first ??= (
                    new(result.Status, GrainClient.SplitDetails(Encoding.UTF8.GetString(result.Data.Span)).Message),
                    LastFailure
                );
            else if (ServiceJson.Decode<int?>(result.Data.Span) is { } answer)
            {
                count++;
                if (answer == WorkDecision.StillFails)
                    first ??= (new(ExecutionStatus.Rejected, WorkDecision.StillFailsText), LastFailure);
            }
        }

        LastFailure = first?.Thrown?.InnerException;
        return first is var (refusal, _) ? throw refusal : count;
    }

    /// <summary>Discards the failed one-way calls and stream items, and the gaps of subscriptions, as all members would.</summary>
    /// <returns>How many there were.</returns>
    public int DiscardFailedWork()
    {
        var all = ListFailedWork();
        foreach (
            var decision in all.SelectMany(_ => Members, (failed, member) => new WorkDecision(member, failed.Id, true))
        )
            PbftOperationException.ThrowUnlessDone(Decide(decision));
        return all.Length;
    }

    /// <summary>
    /// Answers the waiting outbox requests of one type in place of the members, and then calls
    /// <see cref="RunScheduledWork"/>.
    /// </summary>
    /// <param name="handler">Takes a request, and the domain or else the member that it was sent to. May throw <see cref="OutboxRefusedException"/>.</param>
    /// <param name="members">The names of the members or domains that answer. An empty list means all members.</param>
    /// <returns>How often the handler was called.</returns>
    /// <exception cref="PbftOperationException">An answer was refused, or a callback or other due work failed.</exception>
    /// <exception cref="ArgumentNullException">An argument is null.</exception>
    /// <example>
    /// <code>
    /// await tester.GetGrain&lt;IInvoice&gt;("17").Pay("bob", 100);
    /// tester.AnswerOutbox&lt;Payment, string&gt;((payment, member) =&gt; "receipt-1");
    /// </code>
    /// </example>
    public int AnswerOutbox<TRequest, TAnswer>(Func<TRequest, string, TAnswer> handler, params string[] members)
        where TRequest : IOutboxRequest<TAnswer>
    {
        ArgumentNullException.ThrowIfNull(handler);
        ArgumentNullException.ThrowIfNull(members);
        var (typed, calls) = (
            OutboxHandler.Create<TRequest, TAnswer>(
                (request, context) => Task.FromResult(handler(request, context.Domain ?? context.Member))
            ),
            0
        );
        foreach (var name in members is [] ? Members : members)
        {
            (string Member, OutboxRequest Request)[] waiting;
            lock (_gate)
                waiting =
                [
                    .. from member in Members.Union([name])
                    from request in _first.Outbox.For(member, default)
                    where request.Name == typed.Name && (member == name || request.Domain == name)
                    select (member, request),
                ];
            foreach (var (member, request) in waiting)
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

        RunScheduledWork();
        return calls;
    }

    /// <summary>Exports everything that the grains have stored.</summary>
    /// <remarks>
    /// Save the text in a file, so that the tests of the next version can <see cref="Import"/> it. Its last line keeps
    /// it out of a real cluster, unless you have called <see cref="UseForImport"/>.
    /// </remarks>
    /// <returns>JSON Lines, in the format of <c>pbft backup export</c>.</returns>
    /// <exception cref="InvalidOperationException">A tester for an import has both imported names, and made some up.</exception>
    public string Export()
    {
        lock (_gate)
        {
            if (!_isForImport)
                return _first.Export() + GrainImport.TestDataLine;
            return _hasNamed && _hasImported
                ? throw new InvalidOperationException(
                    $"The names of {nameof(SignInAs)} cannot be told from those of {nameof(Import)}. Set {nameof(Client)} instead."
                )
                : _first.Export(withNames: !_hasNamed);
        }
    }

    /// <summary>
    /// Replaces the state with an export from another version of the grains, after the same checks as in an upgrade.
    /// The state includes the reminders, the events, and the clients' names and roles.
    /// </summary>
    /// <param name="lines">The text of an <see cref="Export"/>, or of <c>pbft backup export</c>.</param>
    /// <param name="allowedRemovals">
    /// The names of the removals to which you consent, such as <c>field:Account.0</c> or <c>type:Applicant</c>, or
    /// <c>*</c> for all. A refusal lists the names. A value that a migration reads also needs a choice about its past in
    /// histories, such as <c>keep-past:field:Account.0</c> or <c>hide-past:field:Account.0</c>. With <c>*</c>, a past without
    /// a choice is hidden.
    /// </param>
    /// <exception cref="InvalidDataException">
    /// A line is malformed, these classes would lose or misread a value, a removal is not allowed, or a choice is missing
    /// or wrong. Nothing has changed.
    /// </exception>
    /// <exception cref="ArgumentNullException">An argument is null.</exception>
    public void Import(string lines, params string[] allowedRemovals)
    {
        ArgumentNullException.ThrowIfNull(lines);
        ArgumentNullException.ThrowIfNull(allowedRemovals);
        lock (_gate)
        {
            var imported = _first.Parse(lines);
            var preview = UpgradeCheck.Preview(_classes, imported, _first.Options, RemovalConsent.None);
            if (preview.Losses is not [])
                throw new InvalidDataException(
                    $"An upgrade to these classes would be refused.\n{string.Join('\n', preview.Losses)}"
                );
            if (new RemovalConsent(allowedRemovals).FindMissing(preview.Removals) is [_, ..] missing)
                throw new InvalidDataException(Removal.Refuse(missing, $"Pass their names to {nameof(Import)}."));
            var choices = PastChoice.Resolve(
                new(allowedRemovals.Select(static name => name is "*" ? PastChoice.HideOthers : name)),
                preview.Removals,
                preview.Pasts.Keys,
                $"Also pass each name to {nameof(Import)} after '{PastChoice.Keep}' or '{PastChoice.Hide}'."
            );
            Restore(lines, imported, [.. preview.Removals.Select(static removal => removal.Name), .. choices]);
        }
    }

    /// <summary>
    /// Compares the grains with a schema file, which describes what their earlier versions have stored. If an upgrade
    /// keeps all such data, the file is created or updated. Commit the file with the code.
    /// </summary>
    /// <remarks>
    /// The class of an event, a stream item or an outbox request is added to the file if a call of this tester has
    /// stored one. From then on it is compared without any call.
    /// </remarks>
    /// <param name="path">The file. A relative path is resolved against the folder of the calling source file.</param>
    /// <param name="sourceFile">The compiler supplies this.</param>
    /// <exception cref="InvalidDataException">
    /// An upgrade could lose or misread a value, or the file is malformed. The message names each member and a remedy.
    /// The file is unchanged.
    /// </exception>
    /// <exception cref="IOException">The file cannot be read or written, or its folder does not exist.</exception>
    /// <exception cref="ArgumentException"><paramref name="path"/> is null or empty.</exception>
    /// <example>
    /// <code>
    /// new ReplicatedGrainTester(typeof(Account)).CheckSchema("grains.schema");
    /// </code>
    /// </example>
    public void CheckSchema(string path, [CallerFilePath] string sourceFile = "")
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        var file = Path.Combine(Path.GetDirectoryName(sourceFile) ?? "", path);
        lock (_gate)
        {
            var recorded = File.Exists(file) ? InputFile.ReadText(file, TextKind.Schema).ReplaceLineEndings("\n") : "";
            var current = GrainStack.Run(() => SchemaFile.Update(recorded, _classes, new(_first.Values, _classes)));
            if (current != recorded)
                File.WriteAllText(file, current);
        }
    }

    /// <summary>
    /// Adds a third replica in a child process, to reveal more kinds of nondeterminism. The child has another time
    /// zone, culture, log level and set of CPU instructions. The other two replicas still share this process, which
    /// reveals a static field that calls change. Use this method before the first grain call.
    /// </summary>
    /// <param name="addServices">
    /// Registers what the grains inject in that process. It must be a static method, or a lambda that captures nothing.
    /// </param>
    /// <returns>A handle that kills the process when it is disposed.</returns>
    /// <exception cref="InvalidOperationException">A call was made already, or the process cannot start.</exception>
    /// <exception cref="ArgumentException">
    /// <paramref name="addServices"/> captures variables or an object with fields.
    /// </exception>
    public IDisposable UseSecondProcess(Action<IServiceCollection>? addServices = null)
    {
        lock (_gate)
        {
            RequireNoCalls();
            var process = new TestProcess(_grains, addServices);
            _replicas.Add(process.Run);
            return process;
        }
    }

    /// <summary>
    /// Gives the grains the machine's clock and unpredictable random numbers, so that an <see cref="Export"/> can become
    /// the data of a real cluster. Otherwise all testers have the same times and ids. Use this method before the first
    /// grain call.
    /// </summary>
    /// <remarks>
    /// If the grains store their caller or the members' names, also set <see cref="Client"/> or <see cref="Members"/>.
    /// The export leaves out the names and roles of <see cref="SignInAs"/>. See <c>pbft docs import</c>.
    /// </remarks>
    /// <exception cref="InvalidOperationException">A call was made already.</exception>
    public void UseForImport()
    {
        lock (_gate)
        {
            RequireNoCalls();
            (_isForImport, _time) = (true, null);
        }
    }

    IPbftClient IPbftClient.For(string service) =>
        service == GrainCall.Service
            ? this
            : throw new ArgumentException("A tester has only replicated grains.", nameof(service));

    Task<BundleAnswer> IPbftClient.SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: true);

    Task<BundleAnswer> IPbftClient.QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: false);

    Task<Receipt> IPbftClient.GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        throw new NotSupportedException("A tester keeps no ledger, so it returns no receipts.");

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

    private FailedWork[] ListFailedWork()
    {
        lock (_gate)
            return [.. new FailedWorkStore(Values).All];
    }

    private OperationResult Decide(WorkDecision decision) =>
        Run(GrainCall.DecideWork(decision, []).Encode(), Client, isOrdered: true);

    private void RequireNoCalls([CallerMemberName] string method = "")
    {
        if (_sequence > 0)
            throw new InvalidOperationException($"Call {method} before the first call of a grain.");
    }

    /// <summary>Like <see cref="Import"/> without its checks, as if the members had checked an earlier state.</summary>
    internal void ImportUnchecked(string lines, params string[] removals)
    {
        lock (_gate)
            Restore(lines, _first.Parse(lines), removals);
    }

    private void Restore(string lines, StateTable parsed, string[] removals)
    {
        (_removals, _hasImported) = (removals, true);
        _sequence = Math.Max(_sequence, TestReplica.LastSequenceIn(parsed));
        Run(GrainCall.WhoAmI.Encode(), Client, isOrdered: true, lines);
    }

    private ClientId Name(string name, string[] roles)
    {
        var client = ClientId.Of(Encoding.UTF8.GetBytes(name));
        _hasNamed = true;
        ChangeRoles(GrainCall.SetRoles($"{client}", name, roles));
        return client;
    }

    private void ChangeRoles(GrainCall change) =>
        PbftOperationException.ThrowUnlessDone(Run(change.Encode(), TestReplica.Authority, isOrdered: true));

    /// <summary>Describes how the trials or reads of two replicas differ; null if they are equal.</summary>
    private string? Compare(TestOutcome first, TestOutcome second, bool isOrdered)
    {
        if (first.Bytes.AsSpan().SequenceEqual(second.Bytes))
            return null;
        return isOrdered
            ? _first.DescribeDifference(second.Bytes)
            : $"one answers {first.Read()}, and the other {second.Read()}";
    }

    private Task<BundleAnswer> Answer(IReadOnlyList<ReadOnlyMemory<byte>> operations, bool isOrdered)
    {
        OperationResult[] results = [.. operations.Select(operation => Run(operation.ToArray(), Client, isOrdered))];
        // Like a real client, the tester resubmits a refused read as an ordered request.
        return !isOrdered && results.Any(static result => result.Status == ExecutionStatus.Rejected)
            ? Answer(operations, isOrdered: true)
            : Task.FromResult(
                new BundleAnswer([.. results], default, new(_sequence), new(0b11))
                {
                    Path = isOrdered ? AnswerPath.Ordered : AnswerPath.Quorum,
                }
            );
    }

    private OperationResult Run(byte[] call, ClientId client, bool isOrdered, string? import = null)
    {
        var result = Run(call, client, isOrdered, import, out var difference);
        return difference is null ? result : throw new ReplicasDisagreeException(difference);
    }

    private OperationResult Run(byte[] call, ClientId client, bool isOrdered, string? import, out string? difference)
    {
        if (call.Length > _first.Options.MaxRequestBytes)
            throw new ArgumentException(
                $"The call is {call.Length} bytes long, and the limit for a request is {_first.Options.MaxRequestBytes} (MaxRequestBytes).",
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
                [.. Members],
                IsStateFull: IsStateFull,
                AllowedRemovals: _removals,
                Seed: _isForImport ? BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) : null,
                FormatVersion: FormatVersion
            );
            var outcomes = GrainStack.Run(() => _replicas.ConvertAll(replica => replica(operation)));
            var first = outcomes[0];
            difference = outcomes.Select(other => Compare(first, other, isOrdered)).OfType<string>().FirstOrDefault()
                is { } detail
                ? $"Two replicas would disagree on {_first.LastCall ?? GrainCall.NameIn(call)}: {detail}. See 'pbft docs determinism'."
                : null;
            if (isOrdered)
            {
                operation = operation with { Import = null, Agreed = difference is null ? first.Bytes : [] };
                first = _replicas.ConvertAll(replica => replica(operation))[0];
                Interlocked.Exchange(ref _ordered, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
            }

            if (isOrdered || (!FileOperation.Matches(call) && GrainCall.Decode(call).Grain.Length > 0)) // ignores subscribers' background reads
                LastFailure = _first.Failure?.InnerException ?? _first.Failure;
            if (
                isOrdered
                && DisclosedValue.Peek(Values) is [_, ..] values
                && GrainCall.NameIn(call, withKey: false) != TestCircle.Call
            )
            {
                // The task is complete already, because the tester answers synchronously.
                this.GetGrain<ITestCircle>(TestCircle.Id).Announce(Disclosures.Count).GetAwaiter().GetResult();
                Disclosures = [.. Disclosures, .. TestCircle.Number(values, Disclosures.Count, Time)];
            }

            return first.Read();
        }
    }

    private sealed class TestRelay(ReplicatedGrainTester tester, ClientId id) : TimeProvider, ITrustedRelay
    {
        public ClusterId Cluster => default;

        public TimeProvider Time => this;

        public override DateTimeOffset GetUtcNow() => tester.Time;

        public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => Task.FromResult(id);

        public Task<(OperationResult Result, Receipt? Receipt)> SendAsync(
            string token,
            CancellationToken cancellationToken
        ) => Task.FromResult((tester.Run(Encoding.UTF8.GetBytes(token), id, isOrdered: true), (Receipt?)null));

        public Task<ReadOnlyMemory<byte>> TransferAsync(
            string token,
            byte[] operation,
            CancellationToken cancellationToken
        ) => Task.FromResult(GrainClient.ValueOf(tester.Run(operation, id, isOrdered: true)));
    }
}

/// <summary>The replicas of a <see cref="ReplicatedGrainTester"/> differ, so a grain is not deterministic.</summary>
/// <param name="message">The call, and what differs.</param>
public sealed class ReplicasDisagreeException(string message) : Exception(message);
