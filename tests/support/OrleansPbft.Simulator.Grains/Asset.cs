using Orleans;

namespace OrleansPbft.Simulator.Grains;

public interface IAsset : IReplicatedGrain, IGrainWithStringKey
{
    Task Paint(Look look);

    Task Delete();

    Task Erase();
}

/// <summary>The state of an asset, and the event that it publishes when it is painted.</summary>
public sealed record Look(string? Colour, int Size)
{
    /// <summary>Some are prefixes of others, which is where an order of encoded values could go wrong.</summary>
    public static string[] Colours => ["", "blue", "red", "red/", "reddish"];

    /// <summary>Derives a look from a number. Sizes are odd, and have both signs.</summary>
    public static Look Of(long number) =>
        new(Colours.ElementAtOrDefault((int)((ulong)number % 6)), (2 * (int)((ulong)number % 7)) - 3);
}

/// <summary>A grain with a history and indexes. Only accounts call it, so each of their triggers can change it.</summary>
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
public abstract class Asset : ReplicatedGrain, IAsset
{
    /// <summary>The number of keys. A fill needs several slices for them.</summary>
    public const int Count = 110;

    /// <summary>The one index that upgrades leave alone.</summary>
    [Indexed]
    public string? Colour { get; private set; }

    public int Size { get; private set; }

    public static string KeyOf(int number) => $"{number:D3}";

    public Task Paint(Look look)
    {
        (Colour, Size) = look;
        Publish(look);
        return Task.CompletedTask;
    }

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task Erase()
    {
        EraseHistory();
        return Task.CompletedTask;
    }
}

/// <summary>The class in the even versions of the application.</summary>
[KeepHistory]
public sealed class EvenAsset : Asset
{
    [Indexed]
    public (string? Colour, int Size) Rank => (Colour, Size);
}

/// <summary>The class in the odd versions. It adds an index, and changes only the code of another.</summary>
[KeepHistory]
public sealed class OddAsset : Asset
{
    [Indexed]
    public (string? Colour, int Size) Rank => (Colour, -Size);

    [Indexed]
    public string? LargeColour => Size > 3 ? Colour : null;
}
