namespace OrleansPbft.Simulator.Costs;

/// <summary>The cost of messages of one kind.</summary>
/// <param name="Messages">How many were sent. A broadcast to n - 1 replicas counts as n - 1.</param>
/// <param name="Bytes">How many bytes they took.</param>
/// <param name="Signatures">
/// How many signatures were made for them. A signature that many messages share counts once.
/// </param>
/// <param name="Macs">How many MACs were made for them.</param>
internal readonly record struct KindCost(long Messages, long Bytes, long Signatures, long Macs)
{
    /// <summary>The sum of two costs.</summary>
    public static KindCost operator +(KindCost left, KindCost right) => Add(left, right);

    /// <summary>Multiplies each count of a cost.</summary>
    public static KindCost operator *(KindCost cost, long times) => Multiply(cost, times);

    /// <summary>The sum of two costs.</summary>
    public static KindCost Add(KindCost left, KindCost right) =>
        new(
            left.Messages + right.Messages,
            left.Bytes + right.Bytes,
            left.Signatures + right.Signatures,
            left.Macs + right.Macs
        );

    /// <summary>Multiplies each count of a cost.</summary>
    public static KindCost Multiply(KindCost cost, long times) =>
        new(cost.Messages * times, cost.Bytes * times, cost.Signatures * times, cost.Macs * times);

    /// <summary>The sum of all costs.</summary>
    public static KindCost Sum(IEnumerable<KindCost> all)
    {
        ArgumentNullException.ThrowIfNull(all);
        return all.Aggregate(default(KindCost), static (sum, cost) => sum + cost);
    }
}
