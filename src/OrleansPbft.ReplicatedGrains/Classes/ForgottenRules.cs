using System.Reflection;
using Microsoft.AspNetCore.Authorization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds the methods that are open to every client, although their grain type has rules for access. A type without any
/// rule is an ordinary Orleans grain.
/// </summary>
internal static class ForgottenRules
{
    /// <summary>Checks the classes of an assembly. The weaver calls this by reflection.</summary>
    public static IReadOnlyList<(Type Type, string Problem)> FindProblems(Assembly assembly) =>
        [
            .. from type in assembly.GetTypes()
            where GrainClassCheck.IsGrain(type) && !GrainClassCheck.FindBasicProblems(type).Any() && HasRules(type)
            let open = new GrainClass(type)
                .Methods.Where(static entry => entry.Rule.IsMissing)
                .Select(static entry => entry.Method.Info.Name)
                .Distinct()
                .ToArray()
            where open.Length > 0
            select (
                type,
                $"{type.Name} has rules for access, but every client could call {string.Join(", ", open)}. "
                    + "Mark each of these methods [Authorize] or [GrainsOnly], or [AllowAnonymous] to keep it open."
            ),
        ];

    private static bool HasRules(Type grain) =>
        TypeNames
            .AncestorsOf(grain)
            .Concat(grain.GetInterfaces())
            .Where(static type => !TypeNames.IsOfPlatform(type))
            .SelectMany(static type =>
                type.GetMembers(TypeMember.Own).Where(static member => member is not Type).Prepend(type)
            )
            .SelectMany(static member => member.GetCustomAttributes(inherit: false))
            .Any(static attribute =>
                attribute
                    is AuthorizeAttribute
                        or AllowAnonymousAttribute
                        or GrainsOnlyAttribute
                        or AllowGrainsAttribute
                        or AllowReadAttribute
                        or AllowSubscribersAttribute
            );
}
