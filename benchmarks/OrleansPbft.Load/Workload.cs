namespace OrleansPbft.Benchmarks;

internal enum WorkloadKind
{
    Put,
    Get,
    Fill,
    BulkFill,

    // These call the grains of OrleansPbft.Business.
    NameClient,
    OpenAccounts,
    OpenOrders,
    Pay,
    OpenWallets,
    Transfer,
    Edit,
    Read,
    OpenWarehouses,
    NewOrder,
    OpenAssets,
    FindAssets,
    ReadHistory,

    /// <summary>Reads the state of each asset once: in pages if there is one caller, and else with a call for each.</summary>
    ReadStates,

    /// <summary>Stores a text of 1 KiB in a random grain, in plain or sealed for two domains.</summary>
    Offer,
    OfferSealed,
    ReuseFirstId,

    /// <summary>Uploads a file with as many MiB as there are keys. The callers, if any, transfer meanwhile.</summary>
    Upload,

    /// <summary>Fails unless the grains' balances and quantities add up to all acknowledged calls.</summary>
    Audit,

    // These change the grains of OrleansPbft.Reporting, and let their projection catch up.
    Sell,
    ProjectToSqlite,
    ProjectToPostgres,

    // These call the grains of OrleansPbft.Migrating.
    RegisterPeople,
    Visit,
    ReadProgress,

    /// <summary>Waits for the end of a migration or a fill. The callers, if any, visit random grains meanwhile.</summary>
    AwaitScan,
}

/// <summary>What is added to plain payments.</summary>
[Flags]
internal enum Features
{
    None = 0,
    Ledger = 1 << 0,
    CallIds = 1 << 1,

    /// <summary>The client calls for its users.</summary>
    Users = 1 << 2,

    /// <summary>A second key reads a balance ten times a second.</summary>
    LightClient = 1 << 3,
    Events = 1 << 4,
    History = 1 << 5,
    Index = 1 << 6,
    Projection = 1 << 7,

    /// <summary>A second key pays too, with as many callers.</summary>
    BusyClient = 1 << 8,

    /// <summary>One user adds up many balances once a second.</summary>
    SlowReports = 1 << 9,

    /// <summary>A user signs the call, hands it to the client's relay, and verifies the receipt.</summary>
    Signed = 1 << 10,

    /// <summary>Signed calls reach the relay over HTTP.</summary>
    Http = 1 << 11,

    /// <summary>The grains are private, and a circle of two parties runs them.</summary>
    Private = 1 << 12,

    /// <summary>What the guides prescribe for an application.</summary>
    AsDeployed = Ledger | CallIds | LightClient,

    /// <summary>The features that depend on the class of the accounts.</summary>
    OfAccounts = Events | History | Index | Projection,
    All = AsDeployed | Users | OfAccounts,
}

/// <summary>One run that a report asks of the load process. Keys are numbered from 0, and values have 100 bytes.</summary>
/// <param name="Keys">The run uses the keys whose numbers are below this limit.</param>
internal sealed record Workload(WorkloadKind Kind, int Callers, long Keys)
{
    /// <summary>The users' domain.</summary>
    public const string Domain = "bank";

    /// <summary>A second reader of sealed values. Its authority's key is in a file of its name.</summary>
    public const string OtherDomain = "regulator";

    /// <summary>The file in the client's folder that has the key of that domain's role authority.</summary>
    public const string AuthorityKey = "authority.pem";

    /// <summary>The party that makes the private calls. Its folder lies beside the client's.</summary>
    public const string FirstParty = "alpha";

    public Features Features { get; init; }

    /// <summary>The number of users, if the features have any.</summary>
    public int Users { get; init; } = 1000;

    /// <summary>If above 0, the callers make exactly this many payments, however long that takes.</summary>
    public long Calls { get; init; }

    /// <summary>If above 0, this many payments a second arrive at random times, instead of coming from callers.</summary>
    public double Rate { get; init; }

    /// <summary>How many reads of a balance arrive a second, at random times among the payments.</summary>
    public double ReadRate { get; init; }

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

    public bool Has(Features features) => Features.HasFlag(features);
}
