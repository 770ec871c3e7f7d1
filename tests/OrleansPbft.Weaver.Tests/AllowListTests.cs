using System.Text;
using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;
using OrleansPbft.Tests;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Compares the allow-list with the assemblies of .NET that this project is compiled against.</summary>
public sealed class AllowListTests : IDisposable
{
    private readonly References _references = new(TestProject.References);

    public void Dispose() => _references.Dispose();

    /// <summary>With PBFT_RECORD=1, this writes the file.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Each_allowed_overload_has_been_reviewed()
    {
        var runtime = new RuntimeLibrary(_references);
        var text = new StringBuilder(
            "# Every member of .NET that AllowList.txt allows to grains, and what the weaver adds to a call of it.\n"
        );
        text.Append(
            "# AllowListTests writes this file. Hooks for a type parameter are missing here: they depend on the call.\n"
        );
        foreach (
            var type in PublicMembers(_references)
                .GroupBy(static member => ListedMembers.TypeOf(member.DeclaringType))
                .OrderBy(static type => type.Key, StringComparer.Ordinal)
        )
        {
            var lines = type.Select(member => Describe(member, runtime))
                .OfType<string>()
                .Distinct()
                .Order(StringComparer.Ordinal)
                .ToList();
            if (lines.Count > 0)
                text.AppendJoin('\n', lines.Prepend(type.Key)).Append('\n');
        }

        var path = Path.Combine(Repository.Root, "tests/OrleansPbft.Weaver.Tests/ReviewedMembers.txt");
        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
            File.WriteAllText(path, text.ToString());
        Assert.Equal(File.ReadAllText(path), text.ToString());
    }

    [Fact]
    public void An_overload_of_a_later_version_that_needs_a_replacement_gets_a_warning()
    {
        var guid = _references.Resolve("System.Runtime")!.MainModule.GetType("System.Guid");
        var known = guid.Methods.First(static method => method.Name == "NewGuid");
        var added = new MethodDefinition(known.Name, known.Attributes, guid) { Parameters = { new(guid) } };
        guid.Methods.Add(added);
        var rules = new PlatformRules(new(_references));

        Assert.Null(rules.CheckRewriting(Instruction.Create(OpCodes.Call, known)));
        Assert.Equal(Rules.Unknown, rules.CheckRewriting(Instruction.Create(OpCodes.Call, added))?.Rule);
    }

    /// <summary>A pattern that never decides about any member is misspelled, or shadowed by an earlier line.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void No_pattern_is_unused_or_shadowed()
    {
        var decided = PublicMembers(_references).ToLookup(ListedMembers.Find, ListedMembers.MemberOf);

        var unused =
            from entry in AllowList.Entries
            where entry.Types.All(static type => type.StartsWith("System.", StringComparison.Ordinal))
            from pattern in entry.Members
            where !decided[entry].Any(member => AllowList.MatchesMember(pattern, member))
            select $"{entry.Types[0]}: {pattern}";

        Assert.All(unused, static pattern => Assert.Fail(pattern));
    }

    [Fact]
    public void Grains_get_no_whole_namespace() =>
        Assert.DoesNotContain(
            AllowList
                .Entries.Where(static entry => entry.IsAllowed && !entry.Has("hash"))
                .SelectMany(static entry => entry.Types),
            static type => type.Contains('*')
        );

    private static string? Describe(IMemberDefinition member, RuntimeLibrary runtime)
    {
        if (ListedMembers.Find(member) is not { IsAllowed: true } entry || entry.Has("hash"))
            return null;
        var plan = member is MethodDefinition method
            ? CallPlan.Of(CallOf(method), method, entry, constraint: null, runtime)
            : null;
        return $"  {ListedMembers.MemberOf(member)} {plan?.ToString().Trim()}".TrimEnd();
    }

    private static MethodReference CallOf(MethodDefinition method) =>
        method.DeclaringType is { HasGenericParameters: true } type
            ? new MethodReference(
                method.Name,
                method.ReturnType,
                type.MakeGenericInstanceType([.. type.GenericParameters])
            )
            : method;

    internal static IEnumerable<IMemberDefinition> PublicMembers(References references) =>
        TestProject
            .References.Select(path => references.Resolve(Path.GetFileNameWithoutExtension(path))!)
            .Where(static assembly => assembly.Name.Name.StartsWith("System.", StringComparison.Ordinal))
            .SelectMany(static assembly => assembly.MainModule.GetTypes())
            .Where(static type =>
                (type.IsPublic || type.IsNestedPublic)
                && ListedMembers.TypeOf(type).StartsWith("System.", StringComparison.Ordinal)
            )
            .SelectMany(static type =>
                type.Methods.Where(static method => method.IsPublic || method.IsFamily)
                    .Concat<IMemberDefinition>(
                        type.Fields.Where(static field =>
                            field.IsPublic && (!field.IsLiteral || field.DeclaringType.IsEnum)
                        )
                    )
            );
}
