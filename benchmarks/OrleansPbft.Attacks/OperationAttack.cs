namespace OrleansPbft.Attacks;

/// <summary>Makes the operations of an attack, which are numbered from 0.</summary>
internal delegate byte[] OperationSource(int number);

/// <summary>A listed client that sends requests or reads, each as full of one operation as the limits allow.</summary>
/// <param name="Name">It begins with the name of the service.</param>
internal sealed record OperationAttack(
    string Name,
    string Input,
    Func<AttackedFederation, Task<OperationSource>> Prepare
) : Attack(Name, Input)
{
    public OperationAttack(
        string name,
        string input,
        OperationSource operations,
        Func<AttackedFederation, Task>? setUp = null
    )
        : this(name, input, async federation =>
        {
            await (setUp is null ? Task.CompletedTask : federation.PrepareOnceAsync(setUp));
            return operations;
        }) { }

    public bool IsRead { get; private init; }

    /// <summary>Whether the attacker needs to be a client of the cluster file.</summary>
    public bool IsByFounder { get; init; }

    public int OperationsPerRequest { get; init; } = int.MaxValue;

    /// <summary>How many requests are unanswered at any time.</summary>
    public int InFlight { get; init; } = 2;

    /// <summary>How many keys of one organisation attack together.</summary>
    public int Keys { get; init; } = 1;

    /// <summary>True to send each read to one replica only, and the next read to the next replica.</summary>
    public bool IsStaggered { get; init; }

    /// <summary>Only operations with this status count as executed.</summary>
    public ExecutionStatus Expected { get; init; } = ExecutionStatus.Done;

    /// <summary>A text that the result must contain, to show that the operation got as far as intended.</summary>
    public string ExpectedText { get; init; } = "";

    public OperationAttack AsRead() => this with { Name = $"{Name}/read", IsRead = true };

    public OperationAttack[] OrderedAndRead() => [this, AsRead()];

    public OperationAttack RejectedWith(string reason) =>
        this with
        {
            Expected = ExecutionStatus.Rejected,
            ExpectedText = reason,
        };

    public override async Task<AttackRun> PrepareAsync(AttackedFederation federation)
    {
        var operations = await Prepare(federation);
        var keys =
            Keys > 1
                ? await federation.AllowKeysAsync(Keys)
                : [IsByFounder ? federation.FounderKey : federation.AttackerKey];
        return async stop => (await Task.WhenAll(keys.Select(key => RunAsync(key, stop)))).Sum();

        async Task<long> RunAsync(KeyPair key, CancellationToken stop)
        {
            await using var connection = federation.Target.Connect(federation.Cluster, key);
            return await new FaultyClient(connection, key, this, operations).RunAsync(stop);
        }
    }
}
