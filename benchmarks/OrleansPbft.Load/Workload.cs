namespace OrleansPbft.Benchmarks;

internal enum WorkloadKind
{
    Put,
    Get,
    Fill,
    BulkFill,

    // These call the grains of OrleansPbft.Business.
    EnrollUsers,
    OpenAccounts,
    OpenOrders,
    Pay,
    Edit,
    Read,
    OpenWarehouses,
    NewOrder,
    OpenAssets,
    FindAssets,
    ReadHistory,

    /// <summary>Fails unless the grains' balances and quantities add up to all acknowledged calls.</summary>
    Audit,

    // These change the grains of OrleansPbft.Reporting, and let their projection catch up.
    Sell,
    ProjectToSqlite,
    ProjectToPostgres,
}

/// <summary>Who makes a payment. Users need <see cref="WorkloadKind.EnrollUsers"/> first, which makes one for each caller.</summary>
internal enum CallerKind
{
    Server,

    /// <summary>The server calls for a user.</summary>
    User,

    /// <summary>A user signs the call, hands it to the server's relay, and verifies the receipt.</summary>
    Signer,
    SignerOverHttp,
}

/// <summary>One run that a report asks of the load process. Keys are numbered from 0, and values have 100 bytes.</summary>
/// <param name="Keys">The run uses the keys whose numbers are below this limit.</param>
internal sealed record Workload(WorkloadKind Kind, int Callers, long Keys)
{
    /// <summary>The users' domain.</summary>
    public const string Domain = "bank";

    /// <summary>The file in the client's folder that has the key of that domain's role authority.</summary>
    public const string AuthorityKey = "authority.pem";

    public CallerKind Caller { get; init; }

    /// <summary>The number of the first key that a fill writes.</summary>
    public long FirstKey { get; init; }

    /// <summary>How long puts or gets are measured, after the warm-up.</summary>
    public TimeSpan Duration { get; init; }

    public TimeSpan WarmUp { get; init; }

    /// <summary>The connection string of a projection.</summary>
    public string? Database { get; init; }

    /// <summary>Whether keys sort by their numbers. Otherwise consecutive numbers are scattered over the store.</summary>
    public bool HasOrderedKeys { get; init; }

    /// <summary>Writes randomly chosen keys.</summary>
    public static Workload Put(int callers, long keys, int seconds, int warmUpSeconds = 0) =>
        new(WorkloadKind.Put, callers, keys)
        {
            Duration = TimeSpan.FromSeconds(seconds),
            WarmUp = TimeSpan.FromSeconds(warmUpSeconds),
        };

    /// <summary>Reads randomly chosen keys, which must exist. The reads are linearizable.</summary>
    public static Workload Get(int callers, long keys, int seconds, int warmUpSeconds = 0) =>
        Put(callers, keys, seconds, warmUpSeconds) with
        {
            Kind = WorkloadKind.Get,
        };

    /// <summary>Writes each key from <paramref name="firstKey"/> on once.</summary>
    /// <param name="inBulk">Whether to send 1,000 keys in a request, which costs the client less. Not for etcd.</param>
    public static Workload Fill(int callers, long firstKey, long keys, bool inBulk = false) =>
        new(inBulk ? WorkloadKind.BulkFill : WorkloadKind.Fill, callers, keys) { FirstKey = firstKey };
}
