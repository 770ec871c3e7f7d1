using Orleans.Concurrency;

namespace OrleansPbft.Business;

/// <summary>A grain with 100 lines in a list, which take 8.6 KB. A call changes or reads one line.</summary>
public interface IOrder : IReplicatedGrain, IGrainWithIntegerKey
{
    Task Open();
    Task<int> Edit(int line);

    [ReadOnly]
    Task<int> Read(int line);

    [ReadOnly]
    Task<int> TotalQuantity();
}

public sealed class Line
{
    public string Sku { get; set; } = "";
    public string Text { get; set; } = "";
    public int Quantity { get; set; }
    public decimal Price { get; set; }
}

public sealed class Order : ReplicatedGrain, IOrder
{
    public const int Lines = 100;

    private List<Line> _lines = [];

    public async Task Open() =>
        _lines = [
            .. Enumerable
                .Range(0, Lines)
                .Select(i => new Line
                {
                    Sku = $"SKU-{i}",
                    Text = Guid.NewGuid().ToString("N"),
                    Quantity = 1,
                    Price = 9.95m + i,
                }),
        ];

    public async Task<int> Edit(int line) => ++_lines[line].Quantity;

    public async Task<int> Read(int line) => _lines[line].Quantity;

    public async Task<int> TotalQuantity() => _lines.Sum(line => line.Quantity);
}
