using Microsoft.AspNetCore.Authorization;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Decides who may call a grain method, from the attributes on it, its interfaces and its class.</summary>
internal sealed class AccessRule
{
    private readonly GrainsOnlyAttribute[] _grains;
    private readonly bool _isMarkedOpen;

    // One element for each [Authorize], all of which a client must satisfy. The client needs any one of the element's
    // roles. If the element lists no roles, any client to which the cluster has assigned a name passes.
    private readonly (string[] Roles, AllowGrainsAttribute[] Exempt)[] _roles;

    /// <param name="declared">
    /// The interface methods that <paramref name="implemented"/> implements. The rules of all of them apply.
    /// </param>
    public AccessRule(Type grain, MethodInfo implemented, MethodInfo[] declared)
    {
        var contracts = GrainInterface
            .AllOf(grain)
            .Where(contract => declared.Any(method => contract.IsAssignableTo(method.DeclaringType)));
        MemberInfo[] methods = [implemented, .. declared];
        var isOpen = methods.Any(static method => method.IsDefined(typeof(AllowAnonymousAttribute)));
        IsAllowedWhenFull = methods.Any(static method => method.IsDefined(typeof(AllowWhenFullAttribute)));
        MemberInfo[] types = [grain, .. contracts];
        _isMarkedOpen = isOpen || grain.IsDefined(typeof(AllowAnonymousAttribute));
        var joins = declared.Any(static method =>
            method.GetCustomAttribute<TransactionAttribute>()?.Requirement == TransactionOption.Join
        );
        _grains =
        [
            .. methods
                .Concat(types)
                .SelectMany(static member => member.GetCustomAttributes<GrainsOnlyAttribute>(inherit: true)),
            .. joins ? [new GrainsOnlyAttribute()] : Array.Empty<GrainsOnlyAttribute>(),
        ];
        // [AllowGrains] exempts calling grains from [Authorize]. On a class or an interface, it does not exempt them
        // from an [Authorize] on the method itself.
        _roles =
        [
            .. RulesOf(methods, exempting: methods),
            .. isOpen ? [] : RulesOf(types, exempting: [.. methods, .. types]),
        ];
    }

    public bool IsOnlyForGrains => _grains.Length > 0;

    /// <summary>For each <c>[Authorize]</c>, the roles of which a client needs one; empty if a name will do.</summary>
    public IEnumerable<string[]> Roles => _roles.Select(static rule => rule.Roles);

    public bool IsAllowedWhenFull { get; }

    /// <summary>True if every client may call the method only because no attribute says who may.</summary>
    public bool IsMissing => _grains is [] && _roles is [] && !_isMarkedOpen;

    /// <summary>Finds the access rules of a class that the replicas would not enforce as they are written.</summary>
    public static IEnumerable<string> FindProblems(Type grain)
    {
        const BindingFlags Own = TypeMember.Own | BindingFlags.Static;
        var maps = Array.ConvertAll(GrainInterface.AllOf(grain), grain.GetInterfaceMap);
        var called = maps.SelectMany(static map => map.InterfaceMethods.Concat(map.TargetMethods))
            .Select(static method => method.GetBaseDefinition())
            .ToList();
        bool Protects(MemberInfo member) =>
            member switch
            {
                MethodInfo method => called.Exists(method.GetBaseDefinition().HasSameMetadataDefinitionAs),
                Type { IsInterface: true } contract => GrainInterface.AllOf(grain).Contains(contract)
                    && called.Exists(method => contract.IsAssignableTo(method.DeclaringType)),
                _ => member is Type,
            };

        return from type in TypeNames.AncestorsOf(grain).Concat(grain.GetInterfaces())
            where !TypeNames.IsOfPlatform(type)
            from member in type.GetMembers(Own).Where(static candidate => candidate is not Type).Prepend(type)
            from declared in member.CustomAttributes
            where IsAccessRule(declared.AttributeType)
            from attribute in member.GetCustomAttributes(declared.AttributeType, inherit: false)
            let problem = Protects(member) ? FindProblem(attribute)
            : member is Type
                ? "but no method for it to protect. Put the attribute on the class, or on the interface with the methods."
            : "but it is not a method of the grain's interface, and only calls of those are checked. Move the attribute there."
            where problem is not null
            select $"{type.Name}{(member is Type ? "" : "." + member.Name)} has [{declared.AttributeType.Name.Replace("Attribute", "", StringComparison.Ordinal)}], {problem}";
    }

    /// <summary>
    /// Returns null if the caller may call the method. Otherwise describes the allowed callers, for an error message.
    /// </summary>
    /// <param name="callingGrain">The class of the calling grain; null for a call from outside.</param>
    public string? FindRefusal(Type? callingGrain, Func<ClientInfo?> client)
    {
        foreach (var rule in _grains)
        {
            if (!IsAmong(callingGrain, rule.Callers))
                return rule.Callers.Count == 0
                    ? "other grains"
                    : $"the grains {string.Join(" and ", rule.Callers.Select(static caller => caller.Name))}";
        }

        foreach (var (roles, exempt) in _roles)
        {
            if (Array.Exists(exempt, rule => IsAmong(callingGrain, rule.Callers)))
                continue;
            if (client() is not { } known || (roles.Length > 0 && !roles.Intersect(known.Roles).Any()))
                return roles.Length == 0
                    ? "clients that the role authority has named"
                    : $"clients with the role {string.Join(" or ", roles)}";
        }

        return null;
    }

    private static IEnumerable<(string[], AllowGrainsAttribute[])> RulesOf(MemberInfo[] members, MemberInfo[] exempting)
    {
        var exempt = exempting
            .SelectMany(static member => member.GetCustomAttributes<AllowGrainsAttribute>(inherit: true))
            .ToArray();
        return members
            .SelectMany(static member => member.GetCustomAttributes<AuthorizeAttribute>(inherit: true))
            .Select(rule => (AllowReadAttribute.SplitRoles(rule.Roles), exempt));
    }

    /// <summary>True if a class has one of the interfaces that an attribute lists, or the list is empty.</summary>
    public static bool IsAmong(Type? grain, IReadOnlyList<Type> callers) =>
        grain is not null && (callers.Count == 0 || callers.Any(grain.IsAssignableTo));

    private static string? FindProblem(IReadOnlyList<Type> callers) =>
        callers
            .Where(static caller => !caller.IsAssignableTo(typeof(IReplicatedGrain)))
            .Select(static other => $"but {other.Name} is not a replicated grain.")
            .FirstOrDefault();

    /// <summary>
    /// True for this library's access attributes, and for attributes of other libraries whose type names suggest
    /// authorization.
    /// </summary>
    private static bool IsAccessRule(Type attribute) =>
        attribute == typeof(GrainsOnlyAttribute)
        || attribute == typeof(AllowGrainsAttribute)
        || attribute == typeof(AllowSubscribersAttribute)
        || TypeNames
            .AncestorsOf(attribute)
            .Concat(attribute.GetInterfaces())
            .Any(static type =>
                type.Name.Contains("Authoriz", StringComparison.Ordinal)
                || type.Name is "IFilterMetadata" or "SecurityAttribute"
            );

    private static string? FindProblem(object attribute) =>
        attribute switch
        {
            GrainsOnlyAttribute grains => FindProblem(grains.Callers),
            AllowGrainsAttribute grains => FindProblem(grains.Callers),
            AllowSubscribersAttribute grains => FindProblem(grains.Subscribers),
            AuthorizeAttribute { Policy: not null } or AuthorizeAttribute { AuthenticationSchemes: not null } =>
                "with a policy or scheme, which replicas do not know. Use Roles, or check Caller in the method.",
            AuthorizeAttribute { Roles: { } roles } when AllowReadAttribute.SplitRoles(roles) is [] =>
                "whose Roles are empty. Name a role, or leave Roles out.",
            AuthorizeAttribute rule when rule.GetType() == typeof(AuthorizeAttribute) || OnlyNamesRoles(rule) => null,
            _ => "a rule that replicas cannot enforce. Use [Authorize] with Roles, or check Caller in the method.",
        };

    /// <summary>True for a derived attribute that only sets the roles: it adds no interface and no field.</summary>
    private static bool OnlyNamesRoles(AuthorizeAttribute rule) =>
        rule.Roles is not null
        && !rule.GetType().GetInterfaces().Except(typeof(AuthorizeAttribute).GetInterfaces()).Any()
        && !TypeMember.Of(rule.GetType(), static owner => owner == typeof(AuthorizeAttribute)).Any();
}
