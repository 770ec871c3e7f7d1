namespace OrleansPbft.ReplicatedGrains;

/// <summary>The members that the classes of a published value have retired, for a reader with other classes.</summary>
/// <param name="names">The <see cref="NamesIn"/> of the publisher's type.</param>
/// <param name="published">The <see cref="TypeNames.DescribeByAlias"/> of that type.</param>
/// <param name="read">The reader's type for the whole value, which may have another name.</param>
internal sealed class RetiredMembers(string[] names, string published, Type read)
{
    private static readonly ConditionalWeakTable<Codec, string[]> Known = [];

    /// <summary>Lists each retired name or id after the name of its class, as in <c>Paid.note</c>.</summary>
    public static string[] NamesIn(Codec codec) =>
        Known.GetValue(codec, static codec =>
            [
                .. from part in Codecs.Walk("", codec)
                from retired in MemberSet.Of(part.Codec)?.Retired ?? []
                select $"{TypeNames.DescribeByAlias(part.Codec.Type)}.{retired}",
            ]
        );

    public bool Includes(Type owner, TypeMember member)
    {
        var name = TypeNames.DescribeByAlias(owner);
        return Includes(name, member) || (owner == read && Includes(published, member));
    }

    private bool Includes(string owner, TypeMember member) =>
        names.Contains($"{owner}.{member.Name}") || names.Contains($"{owner}.{member.StoredName}");
}
