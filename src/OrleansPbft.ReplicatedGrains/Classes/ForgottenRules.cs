namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds the methods that every client could call only because no rule says who may.</summary>
/// <remarks>
/// Only the build runs this. A rule is part of the agreed program, so a silo that refused grains of an earlier build
/// could not take part in a rolling restart.
/// </remarks>
internal static class ForgottenRules
{
    /// <summary>Checks the classes of an assembly. The weaver calls this by reflection.</summary>
    public static IReadOnlyList<(Type Type, string Problem)> FindProblems(Assembly assembly) =>
        [
            .. from type in assembly.GetTypes()
            where GrainClassCheck.IsGrain(type) && !GrainClassCheck.FindBasicProblems(type).Any()
            let open = new GrainClass(type)
                .Methods.Where(static entry => entry.Rule.IsMissing)
                .Select(static entry => entry.Method.Info.Name)
                .Distinct()
                .ToArray()
            where open.Length > 0
            select (
                type,
                $"{type.Name} has no rule that says who may call {string.Join(", ", open)}. "
                    + "Mark the class or each of these methods [Authorize] or [GrainsOnly]. "
                    + "One [AllowAnonymous] on the class keeps them open to every client, also to those without a name, and past Orleans' call filters. "
                    + "See 'pbft docs authorization'. [Authorize] and [AllowAnonymous] are in Microsoft.AspNetCore.Authorization."
            ),
        ];
}
