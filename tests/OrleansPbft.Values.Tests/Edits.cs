using static OrleansPbft.Values.Tests.Promise;
using static OrleansPbft.Values.Tests.Shape;

namespace OrleansPbft.Values.Tests;

/// <summary>The edits that the guide lists under "Change a grain", and some mistakes that look like them.</summary>
internal sealed class Edits(TypeGenerator types)
{
    public const string NewMember = "new member";

    private Shape Amount => types.OneOf("long", "3", "500", "5000000");

    /// <summary>Makes a case for each edit, and then unedited cases until each documented type occurs.</summary>
    /// <remarks>
    /// The first seven edits lose no value in either direction, so values arrive in each cell of a sample.
    /// </remarks>
    public IEnumerable<Case> CreateCases()
    {
        yield return types.ToCase(NewMember, StoredDataAndCallers, Edit(Class(), AddMember));
        yield return types.ToCase("reordered members", StoredDataAndCallers, Edit(Class(), Reorder));
        yield return types.ToCase("first ids", StoredDataAndCallers, Edit(Class(false), static type => type.WithIds()));
        yield return types.ToCase("renamed class", StoredDataAndCallers, Edit(Class(), RenameClass));
        yield return types.ToCase("renamed member, old JSON name", StoredDataAndCallers, Edit(Class(), KeepJsonName));
        yield return types.ToCase("renamed enum value", StoredDataAndCallers, RenameEnumValue());
        yield return types.ToCase("renamed derived class", StoredDataAndCallers, Derived(KeepAlias));
        yield return types.ToCase("wider type", StoredDataAndCallers, Widen());
        yield return types.ToCase("new enum value", StoredDataAndCallers, AddEnumValue());
        yield return types.ToCase("new derived class", StoredDataAndCallers, Derived(static type => new(null, type)));
        yield return types.ToCase("renamed member, old id", StoredData, Edit(Class(hasIds: true), RenameMember));
        yield return types.ToCase("retired member", StoredData, RemoveMember(isRetired: true));
        yield return types.ToCase("removed member", None, RemoveMember(isRetired: false));
        yield return types.ToCase("renamed member", None, Edit(Class(hasIds: false), RenameMember));
        yield return types.ToCase("swapped ids", None, SwapIds());
        yield return types.ToCase("new base class", None, AddBaseClass());
        yield return types.ToCase("new member beside a constructor", None, AddMemberBesideConstructor());
        yield return types.ToCase("narrower type", None, Narrow());
        yield return types.ToCase("removed enum value", None, RemoveEnumValue());
        yield return types.ToCase("new flag in a combination", None, AddFlag());
        while (!types.HasUsedAll)
            yield return types.ToCase("none", StoredDataAndCallers, LargeClass());
    }

    private static Declaration Reorder(Declaration type) => type with { Members = type.Members.Reverse() };

    private static Declaration RenameClass(Declaration type) => type with { Name = $"Renamed{type.Name}" };

    private static Pair<Declaration?> KeepAlias(Declaration type) =>
        new(type, RenameClass(type) with { Attributes = $"[Alias(\"{type.Name}\")] " });

    private static Declaration RenameMember(Declaration type) =>
        type.WithFirst(static member => member with { Name = "renamed" });

    private static Declaration KeepJsonName(Declaration type) =>
        RenameMember(type).WithFirst(static member => member with { JsonName = member.Origin });

    private Declaration Class(bool? hasIds = null) => types.Class([types.Any(), types.Any()], hasIds: hasIds);

    private Shape LargeClass() => types.Object(types.Class([.. Enumerable.Range(0, 12).Select(_ => types.Any())]));

    private Shape Edit(Declaration type, Func<Declaration, Declaration> edit) => types.Object(new(type, edit(type)));

    private Shape Derived(Func<Declaration, Pair<Declaration?>> edit) => types.Hierarchy(types.Any(), edit);

    private Declaration AddMember(Declaration type)
    {
        var added = new Declaration.Member("added", Amount) { Default = "7", Id = type.Members[^1].Id + 1 };
        return type with { Members = type.Members.Insert(types.Pick(0, type.Members.Count), added) };
    }

    private Shape RemoveMember(bool isRetired)
    {
        var type = types
            .Class([Amount, Amount, types.Any()])
            .WithFirst(member => member with { Default = "7", MustArrive = !isRetired });
        var key = type.Members[0].Id is { } id ? $"{id}" : $"\"{type.Members[0].Name}\"";
        var attributes = isRetired ? $"[Retired({key})] " : "";
        return types.Object(new(type, type with { Members = type.Members.RemoveAt(0), Attributes = attributes }));
    }

    private Shape SwapIds() =>
        Edit(types.Class([Amount, Amount], hasIds: true), static type => Reorder(type).WithIds());

    private Shape AddBaseClass()
    {
        var type = types.Class([Amount], "sealed class", hasIds: true);
        var parent = type with
        {
            Kind = "class",
            Name = "Audited",
            Members = [new("revision", Amount) { Default = "7", Id = 0 }],
        };
        types.Declare(new("", parent.ToSource(Release.New)));
        return types.Object(new(type, type with { Base = parent }));
    }

    private Shape AddMemberBesideConstructor()
    {
        var type = types.Class([types.OneOf("List<int>", "[]", "[1,2]")], "sealed class");
        var lines = type.Members[0].Name;
        var constructor = $"public {type.Name}(List<int> {lines}) {{ this.{lines} = {lines}; {lines}.Add(490); }}";
        return Edit(type with { Constructor = constructor }, AddMember);
    }

    private Shape Widen()
    {
        var (narrow, wide, onlyWide) = types.Pick(
            ("int", "long", "2147483648"),
            ("long", "decimal", "0.5"),
            ("uint", "Int128", "-1")
        );
        return types.OneOf(new(narrow, wide), "3", "5000000", new(Lost, onlyWide));
    }

    private Shape Narrow()
    {
        var (wide, narrow, onlyWide) = types.Pick(
            ("long", "int", "2147483648"),
            ("decimal", "long", "0.5"),
            ("long", "double", "9007199254740993"),
            ("double", "float", "16777217"),
            ("double", "decimal", "1E-30")
        );
        return types.OneOf(new(wide, narrow), "3", "5000000", new(onlyWide, Lost));
    }

    private Shape AddEnumValue() =>
        types.Enum("", new("Yes, No", "Abstain, Yes, No"), "Yes", "No", new(Lost, "Abstain"));

    private Shape RemoveEnumValue() =>
        types.Enum("", new("Abstain, Yes, No", "Yes, No"), "Yes", "No", new("Abstain", Lost));

    private Shape RenameEnumValue() =>
        types.Enum("", new("Yes, No", "Yes, [JsonStringEnumMemberName(\"No\")] Never"), "Yes", "No");

    private Shape AddFlag() =>
        types.Enum(
            "[Flags] ",
            new("Read = 1, Write = 2, All = 3", "Read = 1, Write = 2, Approve = 4, All = 7"),
            "Read",
            "Read, Write",
            new(Lost, "Read, Write, Approve")
        );
}
