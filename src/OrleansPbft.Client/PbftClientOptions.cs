using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>How a <see cref="PbftClient"/> behaves.</summary>
public sealed record PbftClientOptions
{
    /// <summary>
    /// The file with the client's private key, so that the client has the same <see cref="PbftClient.Id"/> in every
    /// run. If the file is missing, it is created with a new key, and only its owner can read it.
    /// </summary>
    /// <value>
    /// Null by default: the key in the client's folder, or a new key for the address of a silo. Only
    /// <see cref="PbftClient.ConnectAsync"/> accepts it. Methods that are given a key refuse it.
    /// </value>
    public string? KeyFile { get; init; }

    /// <summary>
    /// How long a request may take in all, including the wait for its turn, before the client gives it up.
    /// </summary>
    /// <value>
    /// 10 s by default; above 0 and at most 1 h, or <see cref="Timeout.InfiniteTimeSpan"/> for ever. A call can have
    /// its own time-out.
    /// </value>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long to wait for f + 1 equal replies at first, before the request goes to all replicas. Once the client
    /// knows how quick the answers are, it waits for 40 % of this and twice their usual time.
    /// </summary>
    /// <value>
    /// 500 ms by default; above 0. It should be far below the replicas' own request time-out. Then a lost message makes
    /// nobody suspect the primary, and the backups soon notice if the primary is silent.
    /// </value>
    public TimeSpan RetransmitAfter { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The longest wait before a request is sent again. The waits double up to this.</summary>
    /// <value>8 s by default; at least <see cref="RetransmitAfter"/>.</value>
    public TimeSpan MaxRetransmitAfter { get; init; } = TimeSpan.FromSeconds(8);

    /// <summary>
    /// Whether concurrent calls share requests. While two requests are unanswered, further calls of one operation
    /// gather into the next one, and so do queries. Each keeps its own result, error, time-out and cancellation.
    /// </summary>
    /// <value>
    /// True by default. Without it, as many requests are under way as a session's window holds, which is quicker for
    /// large operations over a long distance.
    /// </value>
    public bool SharesRequests { get; init; } = true;

    /// <summary>How many calls can wait for room in the session's window. One more is refused at once.</summary>
    /// <value>16,384 by default; 1 or more.</value>
    public int MaxWaitingCalls { get; init; } = 16_384;

    /// <summary>Observes what is sent, and every single reply.</summary>
    /// <value>Nobody by default.</value>
    internal IClientObserver? Observer { get; init; }

    /// <summary>True if a client grain runs the client. Its spans then name that grain.</summary>
    internal bool IsInClientGrain { get; init; }

    /// <summary>
    /// Lists everything that is wrong with these options, as sentences for people. Empty if nothing is.
    /// </summary>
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
        Require(MaxWaitingCalls >= 1, $"MaxWaitingCalls ({MaxWaitingCalls}) must be 1 or more.");
        Require(
            KeyFile is null,
            "KeyFile works only with PbftClient.ConnectAsync. Leave it out, and pass KeyFile.LoadOrCreate(path) as the key."
        );
        return problems;

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }
}
