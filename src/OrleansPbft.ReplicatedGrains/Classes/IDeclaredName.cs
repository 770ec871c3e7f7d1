namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The name of an index or a collection, which a grain's interface declares for its callers. The first type argument
/// of an implementation is the grain's interface.
/// </summary>
internal interface IDeclaredName
{
    /// <summary>Checks the names that the interfaces of a class declare, as static properties or fields.</summary>
    static IEnumerable<string> FindProblems(GrainClass grain) =>
        from contract in GrainInterface.AllOf(grain.Type)
        from member in contract.GetMembers(BindingFlags.Public | BindingFlags.Static)
        let type = (member as PropertyInfo)?.PropertyType ?? (member as FieldInfo)?.FieldType
        where typeof(IDeclaredName).IsAssignableFrom(type)
        let named = type.GenericTypeArguments[0]
        let problem = GrainInterface.LeavesOf(grain.Type).Contains(named) ? FindProblem(member, grain)
        : grain.Type.IsAssignableTo(named) ? null // a query for a base interface may reach another class
        : $"is a name for {named.Name}, which {grain.Type.Name} does not implement."
        where problem is not null
        select $"{contract.Name}.{member.Name} {problem} Correct that declaration in {contract.Name}, or remove it.";

    static string Join(IEnumerable<string> names) => string.Join(", ", names.DefaultIfEmpty("none"));

    /// <summary>Returns the rest of a sentence that says why the name does not fit the class; null if it does.</summary>
    string? FindProblem(GrainClass grain);

    private static string? FindProblem(MemberInfo member, GrainClass grain)
    {
        try
        {
            var value = member is PropertyInfo property ? property.GetValue(null) : ((FieldInfo)member).GetValue(null);
            return value is IDeclaredName name ? name.FindProblem(grain) : "is null.";
        }
        catch (Exception failure) // the getter and the static initializers are the application's code
        {
            return $"cannot be read. {failure.GetBaseException().Message}";
        }
    }
}
