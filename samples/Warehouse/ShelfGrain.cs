using System.Globalization;
using System.Text;
using OrleansPbft;

namespace Warehouse;

/// <summary>
/// How many of one thing are in stock. The grain itself is an ordinary one, on whichever silo Orleans puts it.
/// </summary>
[Alias("Warehouse.IShelfGrain")]
public interface IShelfGrain : IGrainWithStringKey
{
    /// <summary>
    /// Adds <paramref name="count"/> things, or takes them if it is negative. Returns how many there are now.
    /// </summary>
    [Alias("Add")]
    Task<long> Add(long count);
}

/// <summary>
/// Keeps the number in the PBFT cluster. So it is right although one of the silos may lie, and it survives any of them.
/// </summary>
public sealed class ShelfGrain(IPbftClient client) : Grain, IShelfGrain
{
    private readonly KeyValueClient _store = new(client);

    /// <inheritdoc/>
    public async Task<long> Add(long count)
    {
        var answer = await _store.IncrementAsync(this.GetPrimaryKeyString(), count);
        return long.Parse(Encoding.UTF8.GetString(answer.Result.Value.Span), CultureInfo.InvariantCulture);
    }
}
