using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A participant's way to the cluster, which records what it sends, and lies as all replicas together could.</summary>
internal sealed class CircleLink(IPbftClient cluster) : DelegatingPbftClient(cluster)
{
    public List<string> Reads { get; } = [];

    public int Submissions { get; private set; }

    public Func<Task>? BeforeRows { get; set; }

    public Func<Cell[], Cell[]>? AlterRows { get; set; }

    public Func<QueueState, QueueState>? AlterState { get; set; }

    protected override Task<BundleAnswer> OnSubmitAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        Submissions += GrainCall.Decode(operations[0].Span).Call == nameof(ICircle.Submit) ? 1 : 0;
        return target.SubmitAsync(operations, cancellationToken);
    }

    protected override async Task<BundleAnswer> OnQueryAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        var method = GrainCall.Decode(operations[0].Span).Call;
        Reads.Add(method);
        if (method == nameof(ICircle.ReadRows) && BeforeRows is not null)
            await BeforeRows();
        var answer = await target.QueryAsync(operations, cancellationToken);
        return method switch
        {
            nameof(ICircle.ReadRows) when AlterRows is not null => Alter<RowPage>(answer, page =>
                page.Cells is [] ? page : page with { Cells = AlterRows(page.Cells) }
            ),
            nameof(ICircle.ReadView) when AlterState is not null => Alter<QueueView>(answer, view =>
                view with
                {
                    State = AlterState(view.State),
                }
            ),
            _ => answer,
        };
    }

    private static BundleAnswer Alter<T>(BundleAnswer answer, Func<T, T> change)
        where T : GrainStore.IStoredRecord<T>
    {
        var record = CircleFormats.Decode<T>(ServiceJson.Decode<byte[]>(answer.Results[0].Data.Span));
        return answer with { Results = [new(ExecutionStatus.Done, ServiceJson.Encode(change(record).Encode()))] };
    }
}
