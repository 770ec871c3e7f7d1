using System.Reflection;
using Microsoft.AspNetCore.Authorization;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Who may call one method of one class, by the attributes of the method, its interface and its class.</summary>
internal sealed class AccessRule
{
    private readonly GrainsOnlyAttribute[] _grains;
    private readonly string[][] _roles; // one of each is needed; an empty list asks for a name

    /// <param name="grain">The class.</param>
    /// <param name="implemented">Its method.</param>
    /// <param name="declared">All methods of interfaces that lead there. The rules of each hold for all.</param>
    public AccessRule(Type grain, MethodInfo implemented, MethodInfo[] declared)
    {
        var contracts = GrainInterface
            .AllOf(grain)
            .Where(one => declared.Any(method => one.IsAssignableTo(method.DeclaringType)));
        MemberInfo[] methods = [implemented, .. declared];
        var isOpen = methods.Any(static one => one.IsDefined(typeof(AllowAnonymousAttribute)));
        var authorize = (isOpen ? methods : [.. methods, grain])
            .SelectMany(static one => one.GetCustomAttributes<AuthorizeAttribute>(inherit: true))
            .ToArray();
        var joins = declared.Any(static one =>
            one.GetCustomAttribute<TransactionAttribute>()?.Requirement == TransactionOption.Join
        );
        _grains =
        [
            .. methods
                .Append(grain)
                .Concat(contracts)
                .SelectMany(static one => one.GetCustomAttributes<GrainsOnlyAttribute>(inherit: true)),
            .. joins ? [new GrainsOnlyAttribute()] : Array.Empty<GrainsOnlyAttribute>(),
        ];
        _roles = Array.ConvertAll(authorize, static one => Split(one.Roles));
        Problem =
            authorize.Any(static one => one.Policy is not null || one.AuthenticationSchemes is not null)
                ? "has [Authorize] with a policy or scheme, which replicas do not know. Use Roles, or check Caller in the method."
            : _grains
                .SelectMany(static one => one.Callers)
                .FirstOrDefault(static one => !one.IsAssignableTo(typeof(IReplicatedGrain)))
                is { } other
                ? $"has [GrainsOnly] with {other.Name}, which is no replicated grain."
            : null;
    }

    /// <summary>Why the attributes cannot be enforced, as the end of a sentence about the method; null if they can.</summary>
    public string? Problem { get; }

    public static string[] Split(string? roles) =>
        roles?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <summary>Says who may call, if this caller may not; otherwise null.</summary>
    /// <param name="callingGrain">The class of the calling grain; null for a call from outside.</param>
    /// <param name="client">Gets the client's name and roles, if it has any.</param>
    public string? FindRefusal(Type? callingGrain, Func<ClientInfo?> client)
    {
        foreach (var rule in _grains)
        {
            if (callingGrain is null || (rule.Callers.Count > 0 && !rule.Callers.Any(callingGrain.IsAssignableTo)))
                return rule.Callers.Count == 0
                    ? "other grains"
                    : $"the grains {string.Join(" and ", rule.Callers.Select(static one => one.Name))}";
        }

        foreach (var roles in _roles)
        {
            if (client() is not { } known || (roles.Length > 0 && !roles.Intersect(known.Roles).Any()))
                return roles.Length == 0
                    ? "clients that the role authority has named"
                    : $"clients with the role {string.Join(" or ", roles)}";
        }

        return null;
    }
}
