// The code of docs/guides/tables.md.
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Concurrency;

namespace OrleansPbft.Simulator.Grains.TablesGuide;

public sealed record Line(string Text, decimal Amount);

public interface ISubmission : IReplicatedGrain, IGrainWithStringKey
{
    Task Begin();
    Task Add(List<Line> lines);
    Task Commit(int count);

    [ReadOnly]
    Task<bool> IsAccepted();
}

[Authorize]
public sealed class Submission([FromKeyedServices("staged")] IReplicatedList<Line> staged)
    : ReplicatedGrain,
        ISubmission
{
    private bool _isAccepted;

    public async Task Begin() => staged.Clear();

    public async Task Add(List<Line> lines) => lines.ForEach(staged.Add);

    public async Task Commit(int count) =>
        _isAccepted = staged.Count == count ? true : throw new InvalidOperationException("Rows are missing.");

    public async Task<bool> IsAccepted() => _isAccepted;
}
