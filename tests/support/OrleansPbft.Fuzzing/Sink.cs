using System.Collections.Immutable;
using System.Numerics;

namespace OrleansPbft.Fuzzing;

public interface ISink : IReplicatedGrain, IGrainWithIntegerCompoundKey
{
    Task Numbers(Numbers value);

    Task Texts(Texts value);

    Task Times(Times value);

    Task Sequences(Sequences value);

    Task Maps(Maps value);

    Task Shape(Shape value);

    Task Names(ISink grain, Guid? id = null, ClientId? client = null);
}

/// <summary>Stores its arguments, so that a later call reads them again.</summary>
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events)]
public sealed class Sink : ReplicatedGrain<Stored>, ISink
{
    [Indexed]
    public (string Key, decimal Number, DateTimeOffset Time) Parts => (Key, 1, DateTimeOffset.UnixEpoch);

    public Task Numbers(Numbers value) => Task.FromResult(State.Numbers = value);

    public Task Texts(Texts value) => Task.FromResult(State.Texts = value);

    public Task Times(Times value) => Task.FromResult(State.Times = value);

    public Task Sequences(Sequences value) => Task.FromResult(State.Sequences = value);

    public Task Maps(Maps value) => Task.FromResult(State.Maps = value);

    public Task Shape(Shape value) => Task.FromResult(State.Shape = value);

    public Task Names(ISink grain, Guid? id, ClientId? client)
    {
        Publish(new Dot());
        return Task.FromResult(State.Names = (grain, id, client));
    }
}

public sealed class Stored
{
    public Numbers? Numbers { get; set; }

    public Texts? Texts { get; set; }

    public Times? Times { get; set; }

    public Sequences? Sequences { get; set; }

    public Maps? Maps { get; set; }

    public Shape? Shape { get; set; }

    public (ISink?, Guid?, ClientId?) Names { get; set; }
}

public sealed record Numbers(
    byte Byte = 0,
    int Int = 0,
    Int128? Wide = null,
    BigInteger? Big = null,
    decimal Decimal = 0,
    double Double = 0,
    bool Flag = false
);

public sealed record Texts(
    string? String = null,
    char Char = 'a',
    byte[]? Bytes = null,
    Uri? Uri = null,
    Colour Colour = Colour.Red,
    Sides Sides = Sides.None
);

public sealed record Times(
    DateTime? Utc = null,
    DateTimeOffset? Offset = null,
    TimeSpan? Span = null,
    DateOnly? Date = null,
    TimeOnly? Time = null
);

public sealed record Sequences(
    List<int>? List = null,
    HashSet<string>? Set = null,
    SortedSet<string>? Sorted = null,
    Stack<int>? Stack = null,
    ImmutableList<ImmutableArray<int>>? Immutable = null,
    (int, int)? Pair = null,
    int[,]? Grid = null
);

public sealed record Maps(
    Dictionary<string, int>? ByText = null,
    SortedDictionary<int, int>? ByNumber = null,
    Dictionary<Colour, int>? ByColour = null,
    SortedList<decimal, int>? ByDecimal = null,
    Dictionary<Shape, int>? ByShape = null
);

public abstract record Shape;

public sealed record Dot : Shape;

public sealed record Group(Shape? First, Shape? Rest) : Shape;

public enum Colour
{
    Red,
    Green,
}

[Flags]
public enum Sides
{
    None = 0,
    Left = 1,
    Right = 2,
}
