using System.Collections.Immutable;
using System.Globalization;
using System.Reflection;
using System.Reflection.Emit;
using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A type before and after an upgrade that must keep all values.</summary>
/// <param name="Next">Draws a value, and returns its JSON in each version. No codec takes part in that.</param>
internal sealed record Versions(Type Old, Type New, Func<(string Old, string New)> Next);

/// <summary>
/// Generates classes, structs and collections. The second version of a class widens, reorders, renames, numbers, adds
/// and retires members.
/// </summary>
internal sealed class GeneratedTypes(Random random)
{
    private static readonly Type[] Sequences =
    [
        typeof(List<>),
        typeof(Array),
        typeof(IReadOnlyList<>),
        typeof(Queue<>),
        typeof(Stack<>),
        typeof(LinkedList<>),
        typeof(ImmutableArray<>),
        typeof(ImmutableList<>),
    ];

    private readonly ModuleBuilder _module = AssemblyBuilder
        .DefineDynamicAssembly(new("Generated"), AssemblyBuilderAccess.Run)
        .DefineDynamicModule("Generated");
    private int _types;

    private enum Change
    {
        None,
        FirstId,
        Renamed,
        Added,
        RetiredByName,
        RetiredById,
    }

    public Versions NextObject(int depth)
    {
        var isStruct = random.Next(3) == 0;
        var members = Enumerable
            .Range(0, random.Next(1, 8))
            .Select(id =>
            {
                var change = Pick(Enum.GetValues<Change>());
                return (
                    Id: id,
                    Change: change,
                    Name: $"{(change == Change.Renamed ? "renamed" : "member")}{id}",
                    Type: change == Change.Added ? Scalar<int, int>(static () => 0) : Next(depth - 1)
                );
            })
            .ToArray();
        var before = Array.FindAll(members, static member => member.Change != Change.Added);
        var after = Array.FindAll(members, static member => member.Change < Change.RetiredByName);
        random.Shuffle(after);

        var (old, next) = (Define(isStruct), Define(isStruct));
        foreach (var (id, change, name, type) in before)
        {
            AddField(old, $"member{id}", type.Old, change is Change.Renamed or Change.RetiredById ? id : null);
            if (change >= Change.RetiredByName)
                next.SetCustomAttribute(AttributeOf<RetiredAttribute>(change == Change.RetiredById ? (uint)id : name));
        }

        foreach (var (id, change, name, type) in after)
            AddField(next, name, type.New, change is Change.Renamed or Change.FirstId ? id : null);
        return new(old.CreateType(), next.CreateType(), () =>
        {
            var values = Array.ConvertAll(members, static member => member.Type.Next());
            return !isStruct && random.Next(10) == 0
                ? ("null", "null")
                : (
                    MapOf(before.Select(member => ($"member{member.Id}", values[member.Id].Old))),
                    MapOf(after.Select(member => (member.Name, values[member.Id].New)))
                );
        });
    }

    public Versions NextScalar() =>
        Pick<Versions>(
            Scalar<bool, bool?>(() => random.Next(2) == 0),
            Scalar<sbyte, int>(() => (sbyte)NextLong()),
            Scalar<int, double>(() => (int)NextLong()),
            Scalar<long, decimal>(NextLong),
            Scalar<ulong, Int128>(() => (ulong)NextLong()),
            Scalar<Int128, Int128?>(() => (Int128)NextLong() * NextLong()),
            Scalar<float, double>(() => random.Next(1000) / 10f),
            Scalar<double, double?>(() => Math.ScaleB(NextLong(), Pick(0, random.Next(-1200, 900)))),
            Scalar<decimal, decimal?>(() =>
                new(
                    (int)NextLong(),
                    Pick(0, (int)NextLong()),
                    Pick(0, random.Next()),
                    Pick(true, false),
                    (byte)Pick(0, 2, random.Next(29))
                )
            ),
            Scalar<string?, string?>(() => Pick(null, NextText(), NextText())),
            Scalar<byte[], byte[]>(() => random.GetItems<byte>([0, 7, 251, 255], random.Next(40))),
            Scalar<Guid, string>(() => new(random.GetHexString(32))),
            Scalar<DateTime, DateTime?>(() => new(NextTicks(), Pick(DateTimeKind.Utc, DateTimeKind.Unspecified))),
            Scalar<DateTimeOffset, string>(() => new(NextTicks(), TimeSpan.FromMinutes(random.Next(-800, 800)))),
            Scalar<DateOnly, DateOnly?>(() => DateOnly.FromDateTime(new(NextTicks()))),
            Scalar<TimeOnly, TimeSpan>(() => TimeOnly.FromDateTime(new(NextTicks()))),
            Scalar<TimeSpan, TimeSpan?>(() => new(NextLong()))
        );

    private static Versions Scalar<TOld, TNew>(Func<TOld> next) => new(typeof(TOld), typeof(TNew), () =>
        {
            var json = JsonSerializer.Serialize(next());
            return (json, json);
        });

    private static string MapOf(IEnumerable<(string Key, string Json)> entries) =>
        $"{{{string.Join(',', entries.Select(static entry => $"{JsonSerializer.Serialize(entry.Key)}:{entry.Json}"))}}}";

    private static CustomAttributeBuilder AttributeOf<T>(object argument) =>
        new(typeof(T).GetConstructor([argument.GetType()])!, [argument]);

    private Versions Next(int depth) =>
        (depth == 0 ? 0 : random.Next(5)) switch
        {
            1 or 2 => NextObject(depth),
            3 => NextSequence(Next(depth - 1)),
            4 => NextDictionary(Next(depth - 1), Pick(typeof(string), typeof(long))),
            _ => NextScalar(),
        };

    private Versions NextSequence(Versions element)
    {
        return new(SequenceOf(element.Old), SequenceOf(element.New), () =>
        {
            var items = Enumerable.Range(0, Pick(0, 1, 2, 17)).Select(_ => element.Next()).ToArray();
            return (
                $"[{string.Join(',', items.Select(static item => item.Old))}]",
                $"[{string.Join(',', items.Select(static item => item.New))}]"
            );
        });

        Type SequenceOf(Type type) =>
            Pick(Sequences) is { IsGenericType: true } kind ? kind.MakeGenericType(type) : type.MakeArrayType();
    }

    private Versions NextDictionary(Versions value, Type key) =>
        new(
            typeof(Dictionary<,>).MakeGenericType(key, value.Old),
            typeof(IDictionary<,>).MakeGenericType(key, value.New),
            () =>
            {
                var keys = Enumerable
                    .Range(0, Pick(0, 2, 20))
                    .Select(_ => key == typeof(string) ? NextText() : NextLong().ToString(CultureInfo.InvariantCulture))
                    .Distinct()
                    .ToArray();
                var items = Array.ConvertAll(keys, _ => value.Next());
                return (
                    MapOf(keys.Zip(items.Select(static item => item.Old))),
                    MapOf(keys.Zip(items.Select(static item => item.New)))
                );
            }
        );

    private TypeBuilder Define(bool isStruct) =>
        _module.DefineType(
            $"Type{++_types}",
            TypeAttributes.Public | TypeAttributes.Sealed,
            isStruct ? typeof(ValueType) : typeof(object)
        );

    private void AddField(TypeBuilder owner, string name, Type type, int? id)
    {
        var field = owner.DefineField(
            name,
            type,
            Pick(FieldAttributes.Public, FieldAttributes.Private | FieldAttributes.InitOnly)
        );
        if (id is not null)
            field.SetCustomAttribute(AttributeOf<IdAttribute>((uint)id));
    }

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];

    private long NextLong() =>
        Pick(long.MinValue, long.MaxValue, random.NextInt64(), -random.NextInt64())
        >> Pick(0, random.Next(64), random.Next(64));

    private long NextTicks() =>
        random.NextInt64(1_000_000, 300_000_000_000) * TimeSpan.TicksPerSecond + Pick(0, 5_000_000, random.Next());

    /// <summary>Some of these texts look like the label of a member.</summary>
    private string NextText() =>
        string.Concat(
            random.GetItems<string>(
                ["#", "#0:", ":", "a", "+", "\"", "\0", "\u00E9", "\U0001F600"],
                Pick(0, 2, 14, 130)
            )
        );
}
