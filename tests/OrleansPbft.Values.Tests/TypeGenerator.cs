using System.Text.RegularExpressions;

namespace OrleansPbft.Values.Tests;

/// <summary>
/// Composes random types. It uses each of the <see cref="DocumentedTypes"/> once before it repeats any.
/// </summary>
internal sealed partial class TypeGenerator(Random random)
{
    private static readonly string[] Styles =
    [
        "public {0}",
        "private readonly {0}",
        "public {0} { get; init; }",
        "public {0} { get; set => field = default; }", // shows if a reader runs the setter
    ];

    private readonly Queue<DocumentedTypes.Scalar> _scalars = Shuffled(random, DocumentedTypes.Scalars);
    private readonly Queue<string> _collections = Shuffled(random, DocumentedTypes.Collections);
    private readonly List<Pair<string>> _declarations = [];
    private int _names;

    public bool HasUsedAll => _scalars.Count + _collections.Count == 0;

    public T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];

    public string NextName(string prefix) => $"{prefix}{++_names}";

    public void Declare(Pair<string> source) => _declarations.Add(source);

    /// <summary>
    /// Puts a type into up to two others, and takes the declarations that were made since the last case.
    /// </summary>
    public Case ToCase(string edit, Promise promise, Shape type)
    {
        for (var levels = random.Next(3); levels > 0; levels--)
            type = Around(type);
        var source = new Pair<string>(release => string.Join('\n', _declarations.Select(pair => pair[release])));
        _declarations.Clear();
        return new(NextName("Case"), edit, promise, type, source);
    }

    /// <summary>Returns a type without an edit.</summary>
    public Shape Any(int depth = 2) =>
        random.Next(10) switch
        {
            0 => Enum(Pick("", "[Flags] "), "A = 1, B = 2", "A", "B", "0", "64"),
            < 5 when depth > 0 => Around(Any(depth - 1)),
            _ => Scalar(_scalars.TryDequeue(out var unused) ? unused : Pick(DocumentedTypes.Scalars)),
        };

    /// <summary>Returns a type that has the given values.</summary>
    public Shape OneOf(Pair<string> name, params Pair<string>[] values) =>
        new(
            name,
            writer => Pick(Array.FindAll(values, value => value[writer] != Shape.Lost)),
            IsStruct: true,
            IsKey: true
        );

    /// <param name="values">The names of the values.</param>
    public Shape Enum(string attributes, Pair<string> members, params Pair<string>[] values)
    {
        var name = NextName("Enum");
        var head =
            $"{attributes}{Pick("", "[GenerateSerializer] ")}public enum {name} : {Pick("byte", "int", "ulong")}";
        Declare(new(release => $"{head} {{ {members[release]} }}"));
        return OneOf(name, [.. values.Select(static value => new Pair<string>(Quote(value.Old), Quote(value.New)))]);

        static string Quote(string value) => value == Shape.Lost ? value : $"\"{value}\"";
    }

    /// <summary>Draws a declaration with members of these types. The arguments that are null are drawn too.</summary>
    public Declaration Class(Shape[] members, string? kind = null, bool? hasIds = null)
    {
        var type = new Declaration(
            kind ?? Pick("sealed class", "sealed record", "struct", "readonly record struct"),
            Pick(Styles),
            NextName("Type"),
            [.. members.Select(member => new Declaration.Member(NextName("member"), member))]
        );
        hasIds ??= Pick(true, false);
        type = type with { HasSerializer = (hasIds.Value || type.IsRecord) && Pick(true, true, false) };
        return hasIds.Value ? type.WithIds() : type;
    }

    /// <summary>
    /// Declares a type. A member keeps its value, whatever happens to its name, its id and its position.
    /// </summary>
    public Shape Object(Pair<Declaration> type)
    {
        Declare(new(release => type[release].ToSource(release)));
        return new(new(type.Old.Name, type.New.Name), Draw, type.Old.Kind.EndsWith("struct", StringComparison.Ordinal));

        Pair<string> Draw(Release writer)
        {
            var values = type[writer]
                .AllMembers.ToDictionary(static member => member.Origin, member => member.Type.Draw(writer));
            return new(release =>
            {
                var known = type[release]
                    .AllMembers.Select(member =>
                        (
                            member.JsonName ?? member.Name,
                            values.GetValueOrDefault(member.Origin)?[release] ?? member.Default!
                        )
                    );
                var unknown = type[writer]
                    .Members.Except(type[release].Members)
                    .Where(static member => member.MustArrive);
                return Notation.Map([.. known, .. unknown.Select(static member => (member.Name, Shape.Unknown))]);
            });
        }
    }

    /// <summary>Declares a base class with two derived classes.</summary>
    /// <param name="edit">Edits the second derived class. Null stands for a release that lacks the class.</param>
    public Shape Hierarchy(Shape member, Func<Declaration, Pair<Declaration?>> edit)
    {
        var parent = Class([member], "abstract class");
        Declare(new(parent.ToSource));
        Func<Release, Pair<string>>[] classes = [Derive(static unchanged => unchanged), Derive(edit)];
        return new(
            parent.Name,
            writer => Pick(classes)(writer) is var value && value[writer] != Shape.Lost ? value : classes[0](writer),
            IsStruct: false
        );

        Func<Release, Pair<string>> Derive(Func<Declaration, Pair<Declaration?>> change)
        {
            var own = Class([Any(0)], "sealed class", hasIds: true) with
            {
                Base = parent,
                HasSerializer = parent.HasSerializer,
            };
            var edited = change(own);
            Declare(new(release => edited[release]?.ToSource(release) ?? ""));
            var draw = Map([
                ("$type", OneOf("string", $"\"{own.Name}\"")),
                .. own.AllMembers.Select(static part => (part.Name, part.Type)),
            ]);
            return writer =>
            {
                var value = draw(writer);
                return new(release => edited[release] is null ? Shape.Lost : value[release]);
            };
        }
    }

    private static Queue<T> Shuffled<T>(Random random, T[] items) => new(items.OrderBy(_ => random.Next()));

    private static Func<Release, Pair<string>> Map(params (string Name, Shape Type)[] members) =>
        writer =>
        {
            var values = Array.ConvertAll(members, member => (member.Name, Value: member.Type.Draw(writer)));
            return new(release => Notation.Map(values.Select(member => (member.Name, member.Value[release]))));
        };

    private static Shape Tuple(Shape first, Shape second, bool isStruct = true) =>
        new(
            new(release => $"{(isStruct ? "ValueTuple" : "Tuple")}<{first.Name[release]}, {second.Name[release]}>"),
            Map(("item1", first), ("item2", second)),
            isStruct,
            first.IsKey && second.IsKey
        );

    private Shape Scalar(DocumentedTypes.Scalar scalar) =>
        new(scalar.Name, _ => Pick(scalar.Values), scalar.IsStruct, scalar.IsKey);

    private Shape Key() => random.Next(4) == 0 ? Tuple(ScalarKey(), ScalarKey()) : ScalarKey();

    private Shape ScalarKey() => Scalar(Pick(Array.FindAll(DocumentedTypes.Scalars, static scalar => scalar.IsKey)));

    private Shape Around(Shape inner)
    {
        inner = random.Next(4) == 0 ? Nullable(inner) : inner;
        return random.Next(12) switch
        {
            0 => Tuple(inner, Any(0), Pick(true, false)),
            1 => Hierarchy(inner, static unchanged => unchanged),
            2 or 3 => Object(Class([inner, Any(0)])),
            _ => Collection(
                _collections.TryDequeue(out var unused) ? unused : Pick(DocumentedTypes.Collections),
                inner
            ),
        };
    }

    private Shape Nullable(Shape type) =>
        new(
            new(release => type.Name[release] + (type.IsStruct ? "?" : "")),
            writer => random.Next(4) == 0 ? "null" : type.Draw(writer),
            IsStruct: false
        );

    private Shape Collection(string pattern, Shape inner)
    {
        var hasKeys = pattern.Contains("{0}", StringComparison.Ordinal);
        var hasValues = pattern.Contains("{1}", StringComparison.Ordinal);
        if (!hasValues && !inner.IsKey)
            return Tuple(Collection(pattern, Key()), inner);
        var key = inner.IsKey ? inner : Key();
        return new(new(NameIn), Draw, pattern.StartsWith("ImmutableArray", StringComparison.Ordinal));

        // In C#, the rank of an outer array comes before the ranks of its elements.
        string NameIn(Release release) =>
            pattern.EndsWith(']')
                ? inner.Name[release].Insert(Ranks().Match(inner.Name[release]).Index, pattern["{1}".Length..])
                : string.Format(null, pattern, key.Name[release], inner.Name[release]);

        Pair<string> Draw(Release writer)
        {
            var drawn = Enumerable
                .Range(0, Pick(0, 1, 2, 2, 2, 3, 3, 3))
                .Select(_ => (Key: key.Draw(writer), Value: inner.Draw(writer)));
            var entries = (hasKeys ? drawn.DistinctBy(entry => entry.Key[writer]) : drawn).ToArray();
            return new(release =>
            {
                var list = Notation.List(
                    entries.Select(entry =>
                        hasKeys && hasValues
                            ? Notation.Map([("key", entry.Key[release]), ("value", entry.Value[release])])
                        : hasKeys ? entry.Key[release]
                        : entry.Value[release]
                    )
                );
                return pattern == "{1}[,]" ? $"[[1,{entries.Length}],{list}]" : list;
            });
        }
    }

    [GeneratedRegex(@"(\[,?\])*$")]
    private static partial Regex Ranks();
}
