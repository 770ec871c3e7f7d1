using System.Collections.Immutable;

namespace OrleansPbft.Values.Tests;

/// <summary>A class, record or struct in one release.</summary>
/// <param name="Kind">Such as <c>sealed class</c>. A record is positional.</param>
/// <param name="Style">How a class or struct declares a member. {0} is its type and name.</param>
internal sealed record Declaration(string Kind, string Style, string Name, ImmutableList<Declaration.Member> Members)
{
    public string Attributes { get; init; } = "";

    /// <summary>True for <c>[GenerateSerializer]</c>, with which Orleans has a codec of its own for the type.</summary>
    public bool HasSerializer { get; init; }

    public Declaration? Base { get; init; }

    /// <summary>Replaces the parameterless constructor.</summary>
    public string? Constructor { get; init; }

    public bool IsRecord => Kind.Contains("record", StringComparison.Ordinal);

    public IEnumerable<Member> AllMembers => Members.Concat(Base?.Members ?? []);

    public Declaration WithIds() =>
        this with
        {
            Members = [.. Members.Select(static (member, index) => member with { Id = index })],
        };

    public Declaration WithFirst(Func<Member, Member> edit) =>
        this with
        {
            Members = Members.SetItem(0, edit(Members[0])),
        };

    public string ToSource(Release release)
    {
        var head = $"{Attributes}{(HasSerializer ? "[GenerateSerializer] " : "")}public {Kind} {Name}";
        var parent = Base is null ? "" : $" : {Base.Name}";
        var constructor = Constructor ?? $"public {Name}() {{ }}";
        return IsRecord
            ? $"{head}({string.Join(", ", Members.Select(Parameter))});"
            : $"{head}{parent} {{ {constructor} {string.Join(' ', Members.Select(Field))} }}";

        // C# allows no required parameter after an optional one.
        string Parameter(Member member, int index) =>
            $"{member.AttributesFor("property: ")}{member.Type.Name[release]} {member.Name}"
            + (
                Members.Take(index + 1).Any(static earlier => earlier.Default is not null)
                    ? $" = {member.Default ?? "default"}"
                    : ""
            );

        string Field(Member member) =>
            member.AttributesFor("")
            + Style.Replace("{0}", $"{member.Type.Name[release]} {member.Name}", StringComparison.Ordinal)
            + (
                member.Default is not null ? $" = {member.Default};"
                : Style.Contains("get;", StringComparison.Ordinal) ? ""
                : ";"
            );
    }

    /// <param name="Origin">Its name in the old release, by which the model knows it after any edit.</param>
    internal sealed record Member(string Origin, Shape Type)
    {
        public string Name { get; init; } = Origin;

        public string? JsonName { get; init; }

        public int? Id { get; init; }

        /// <summary>The number that a reader takes if the writer's release lacks this member.</summary>
        public string? Default { get; init; }

        /// <summary>True if the member is <see cref="Shape.Unknown"/> to a release that lacks it.</summary>
        public bool MustArrive { get; init; }

        public string AttributesFor(string target) =>
            (Id is null ? "" : $"[{target}Id({Id})] ")
            + (JsonName is null ? "" : $"[{target}JsonPropertyName(\"{JsonName}\")] ");
    }
}
