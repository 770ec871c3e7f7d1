using System.Text.Json;

namespace OrleansPbft.Spec.Tests;

/// <summary>A run of the model, with one input on each line. The types are those of spec/reactions.qnt.</summary>
internal sealed record ModelTrace(int[] Faulty, ModelTrace.Step[] Steps)
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        RespectRequiredConstructorParameters = true,
    };

    public static ModelTrace Load(string file)
    {
        var lines = File.ReadAllLines(file);
        return new(Parse<Header>(lines[0]).Faulty, [.. lines.Skip(1).Select(Parse<Step>)]);
    }

    private static T Parse<T>(string line) => JsonSerializer.Deserialize<T>(line, Json)!;

    private sealed record Header(int[] Faulty);

    public sealed record Step(int Replica, Variant Input, Projection After);

    public sealed record Variant(string Tag, JsonElement Value)
    {
        public T As<T>() => Value.Deserialize<T>(Json)!;
    }

    public sealed record Entry(long View, long N, string Batch);

    public sealed record Committed(long N, string Batch);

    public sealed record ViewChange(int Sender, long View, string[] Stable, Entry[] P, Entry[] Q);

    public sealed record Decision(long View, long Start, string[] Reproposals);

    public sealed record NewView(ViewChange[] ViewChanges, Decision Decision);

    public sealed record EpochStart(int Epoch, string[] Start);

    /// <summary>What model and core must agree on. <c>Executed</c> is -1 while the replica lacks its state.</summary>
    public sealed record Projection(
        int Epoch,
        bool HasEnded,
        long View,
        bool IsActive,
        long Checkpoint,
        long Executed,
        Entry[] Accepted,
        Entry[] Prepared,
        Committed[] Committed
    )
    {
        public override string ToString() =>
            $"epoch {Epoch}{(HasEnded ? " ended" : "")}, view {View}{(IsActive ? "" : " not begun")}, "
            + $"checkpoint {Checkpoint}, executed {Executed}, Q {Sorted(Accepted)}, P {Sorted(Prepared)}, "
            + $"committed {Sorted(Committed)}";

        private static string Sorted<T>(T[] set) =>
            $"[{string.Join(", ", set.Select(static item => $"{item}").Order(StringComparer.Ordinal))}]";
    }
}
