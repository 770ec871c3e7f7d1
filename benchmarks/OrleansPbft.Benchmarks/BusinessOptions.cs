namespace OrleansPbft.Benchmarks;

/// <summary>How long a report on the business grains measures.</summary>
/// <param name="Payments">The payments of one turn.</param>
/// <param name="WarmUp">The argument of <see cref="BusinessCluster.PrepareAsync"/>.</param>
internal sealed record Schedule(Workload Payments, int Rounds, TimeSpan WarmUp);

/// <summary>What <see cref="BusinessReport"/> measures. <see cref="Commands"/> describes each option.</summary>
internal sealed record BusinessOptions
{
    public required BusinessRow[] Rows { get; init; }
    public required Schedule Schedule { get; init; }
    public required bool HasBaseline { get; init; }
    public required bool HasPostgres { get; init; }
    public required string PlotPath { get; init; }
}

/// <summary>A row of <see cref="BusinessReport"/>: a kind of call, and a number of concurrent callers.</summary>
internal sealed record BusinessRow(WorkloadKind Kind, int Callers)
{
    private static readonly WorkloadKind[] Kinds =
    [
        WorkloadKind.Pay,
        WorkloadKind.Transfer,
        WorkloadKind.Edit,
        WorkloadKind.Read,
        WorkloadKind.NewOrder,
    ];

    public static BusinessRow[] Defaults =>
        [
            new(WorkloadKind.Transfer, 512),
            new(WorkloadKind.Transfer, 64),
            .. RowsOf(WorkloadKind.Pay),
            new(WorkloadKind.Read, 64),
            new(WorkloadKind.NewOrder, 64),
        ];

    /// <summary>
    /// Parses one row, such as "Pay:64", or the usual rows of a kind, such as "Pay". Null if invalid.
    /// </summary>
    public static BusinessRow[]? Parse(string text)
    {
        var parts = text.Split(':', 2);
        if (!Enum.TryParse<WorkloadKind>(parts[0], ignoreCase: true, out var kind) || !Kinds.Contains(kind))
            return null;
        if (parts.Length == 1)
            return RowsOf(kind);
        return int.TryParse(parts[1], out var callers) && callers > 0 ? [new(kind, callers)] : null;
    }

    public override string ToString() => $"{Kind}:{Callers}";

    private static BusinessRow[] RowsOf(WorkloadKind kind) => [new(kind, 1), new(kind, 64), new(kind, 512)];
}
