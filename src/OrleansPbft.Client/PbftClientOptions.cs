namespace OrleansPbft;

/// <summary>Everything that configures a <see cref="PbftClient"/>: where the cluster is, the key, and the limits.</summary>
/// <remarks>
/// <see cref="PbftClient.ConnectAsync"/> and <c>AddPbftClient</c> take these options. Set <see cref="Endpoints"/> or
/// <see cref="Folder"/>, or call <c>UseOrleans</c>. A client copies its options, so later changes do not affect it.
/// </remarks>
public sealed record PbftClientOptions
{
    /// <summary>
    /// The HTTP address of a silo that forwards to all replicas, such as http://127.0.0.1:5080, or the addresses of
    /// several silos of one Orleans cluster. If one stops answering, the client fails over to the next.
    /// </summary>
    /// <value>Empty by default. Without <see cref="Cluster"/>, the silo is trusted to name the replicas' keys.</value>
    public IReadOnlyList<Uri> Endpoints { get; set; } = [];

    /// <summary>
    /// A <c>Pbft:Http:ClientToken</c> of the silos at <see cref="Endpoints"/>, or a line of their file
    /// <c>client-token</c>. A silo of the same account and machine needs none.
    /// </summary>
    /// <value>Null by default.</value>
    public string? Token
    {
        get;
        set => field = value?.Trim() is { Length: > 0 } token ? token : null;
    }

    /// <summary>
    /// The client folder from <c>pbft keys init</c> or <c>pbft keys client</c>, with the client's key and the cluster
    /// file. A federation needs it.
    /// </summary>
    /// <value>Null by default. The client updates the cluster file when the members change, if it may write there.</value>
    public string? Folder { get; set; }

    /// <summary>The replicas and their keys, from a source that you trust, for a client without a folder.</summary>
    /// <value>Null by default, to ask a silo.</value>
    public ClusterInfo? Cluster { get; set; }

    /// <summary>
    /// The file with the client's private key, so that the client has the same <see cref="PbftClient.Id"/> in every
    /// run. It must exist: <c>pbft keys id --create FILE</c> makes one.
    /// </summary>
    /// <value>
    /// Null by default. Without this and <see cref="Key"/>, the client uses the key in the <see cref="Folder"/>.
    /// Without a folder, <see cref="PbftClient.ConnectAsync"/> generates a key and refuses call ids, and
    /// <c>AddPbftClient</c> fails.
    /// </value>
    public string? KeyFile { get; set; }

    /// <summary>The client's private key, instead of a <see cref="KeyFile"/>. The client does not dispose of it.</summary>
    public KeyPair? Key { get; set; }

    /// <summary>
    /// The time-outs and limits of the client's sockets. They do not apply with <c>UseOrleans</c>. After
    /// <c>MaxSilence</c> (5 s) without received data, a connection is dead.
    /// </summary>
    public WebSocketTransportOptions Transport { get; set; } = new();

    /// <summary>The time limit for a whole call, with queuing and retransmissions: at most 1 h, or infinite.</summary>
    /// <value>
    /// 20 s by default. The value must be above 0 and at most 1 h, or <see cref="Timeout.InfiniteTimeSpan"/> for no
    /// limit. A call can pass its own time-out instead. The default outlasts a grain call that hangs.
    /// </value>
    public TimeSpan RequestTimeout { get; set; } = TimeLimits.Client;

    /// <summary>The initial wait before a request is retransmitted to all replicas. Later waits adapt to the latency.</summary>
    /// <remarks>
    /// After the first answers, the wait is 40 % of this value plus twice the average latency, up to four times this
    /// value.
    /// </remarks>
    /// <value>
    /// 500 ms by default. The value must be above 0, and should be far below the replicas' request time-out. A lost
    /// message then causes no view change, and the backups soon learn of requests that a silent primary ignores.
    /// </value>
    public TimeSpan RetransmitAfter { get; set; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The upper limit of the exponential backoff between retransmissions of a request.</summary>
    /// <value>8 s by default. The value must be at least <see cref="RetransmitAfter"/> and at most 1 h.</value>
    public TimeSpan MaxRetransmitAfter { get; set; } = TimeSpan.FromSeconds(8);

    /// <summary>Whether the client combines concurrent calls into one signed request.</summary>
    /// <remarks>
    /// While two requests are unanswered, further single-operation calls wait and are sent together in the next
    /// request. Queries are combined in the same way. Each call keeps its own result, error, time-out and cancellation.
    /// </remarks>
    /// <value>
    /// True by default. If false, each call gets its own request, and up to <c>SessionWindow</c> requests (default 64)
    /// are in flight. That is faster for large operations on a network with high latency.
    /// </value>
    public bool SharesRequests { get; set; } = true;

    /// <summary>
    /// How many ordered calls may wait in the client's queue and, separately, how many queries may be pending. A
    /// further call fails at once with a <see cref="PbftBusyException"/>.
    /// </summary>
    /// <value>16,384 by default; 1 or more.</value>
    public int MaxWaitingCalls { get; set; } = 16_384;

    /// <summary>Reaches the replicas through Orleans; null for the client's own sockets.</summary>
    internal IClusterGateway? Gateway { get; set; }

    /// <summary>An optional observer of every request that is sent and every reply that arrives.</summary>
    internal IClientObserver? Observer { get; init; }

    /// <summary>True if a <c>ClientGrain</c> hosts the client. The client's trace spans then name that grain.</summary>
    internal bool IsInClientGrain { get; init; }

    /// <summary>
    /// True if any number of processes may use the client's key at once. A replica keeps MAC keys for only four
    /// processes of a client, so such a client only signs. Silos then route its replies by request.
    /// </summary>
    internal bool SharesKey { get; init; }

    /// <summary>Lets the client's host refuse the grain calls that have ids; null to send all calls.</summary>
    internal ICallIdGuard? CallIds { get; init; }

    /// <summary>Names the cluster and the key's file. The text has no secret, so it may be logged.</summary>
    public override string ToString() =>
        $"Endpoints = {string.Join(' ', Endpoints)}, Folder = {Folder}, KeyFile = {KeyFile}";

    /// <summary>Validates the options, and returns an error message for each problem.</summary>
    internal IReadOnlyList<string> Problems()
    {
        var problems = new List<string>();
        Require(
            RequestTimeout == Timeout.InfiniteTimeSpan
                || (RequestTimeout > TimeSpan.Zero && RequestTimeout <= TimeSpan.FromHours(1)),
            $"RequestTimeout ({RequestTimeout}) must be above 0 and at most 1 h, or infinite."
        );
        Require(RetransmitAfter > TimeSpan.Zero, $"RetransmitAfter ({RetransmitAfter}) must be above 0.");
        Require(
            MaxRetransmitAfter >= RetransmitAfter && MaxRetransmitAfter <= TimeSpan.FromHours(1),
            $"MaxRetransmitAfter ({MaxRetransmitAfter}) must be at least RetransmitAfter ({RetransmitAfter}), and at most 1 h."
        );
        Require(
            Transport.MaxSilence >= TimeSpan.FromSeconds(2) && Transport.MaxSilence <= TimeSpan.FromHours(1),
            $"Transport.MaxSilence ({Transport.MaxSilence}) must be 2 s to 1 h."
        );
        if (
            (TypedPath.FindProblem(nameof(Folder), Folder) ?? TypedPath.FindProblem(nameof(KeyFile), KeyFile)) is
            { } path
        )
            problems.Add(path);
        Require(MaxWaitingCalls >= 1, $"MaxWaitingCalls ({MaxWaitingCalls}) must be 1 or more.");
        Require(Key is null || KeyFile is null, "Set either Key or KeyFile, and not both.");
        Require(Endpoints is [] || Folder is null, "Set either Endpoints or Folder, and not both.");
        Require(Endpoints is [] || Gateway is null, "With UseOrleans, leave Endpoints empty.");
        Require(Token is null || Endpoints is not [], "Only the silos at Endpoints take a Token, so leave it out.");
        Require(Token?.AsSpan().ContainsAnyExceptInRange('!', '~') != true, "Token must be one token, without a name.");
        Require(Cluster is null || Folder is null, "The Folder describes the cluster, so leave Cluster out.");
        return problems;

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
