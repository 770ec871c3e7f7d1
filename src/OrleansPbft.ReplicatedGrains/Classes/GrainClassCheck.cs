namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds constructs that Orleans accepts, but that would fail or silently behave differently in a replicated grain. The
/// build and the silo run the same check, and report all problems at once.
/// </summary>
internal static class GrainClassCheck
{
    /// <summary>True for a class that is meant as a replicated grain, by its base class or its interface.</summary>
    public static bool IsGrain(Type type) =>
        type is { IsClass: true, IsAbstract: false }
        && !type.IsAssignableTo(typeof(GrainReference))
        && (type.IsAssignableTo(typeof(IGrainInstance)) || type.IsAssignableTo(typeof(IReplicatedGrain)));

    /// <summary>Checks the classes of an assembly. The weaver calls this by reflection.</summary>
    public static IReadOnlyList<(Type Type, string Problem)> FindProblems(Assembly assembly) =>
        Run(assembly.GetTypes().Where(IsGrain), container: null).Problems;

    /// <param name="container">Null in the build, where the registered services are not known.</param>
    public static (List<GrainClass> Classes, List<(Type Type, string Problem)> Problems) Run(
        IEnumerable<Type> types,
        IServiceProviderIsKeyedService? container
    )
    {
        List<GrainClass> classes = [];
        List<(Type Type, string Problem)> problems = [];
        foreach (var type in types)
        {
            var basic = FindBasicProblems(type).ToArray();
            List<string> found = [.. basic, .. FindUnreplicated(type), .. FindIgnored(type)];
            if (basic.Length == 0)
            {
                var grain = new GrainClass(type);
                if (classes.Find(other => other.Name == grain.Name) is { } duplicate)
                    found.Add(
                        $"{duplicate.Type.Name} and {type.Name} are both the grain {grain.Name}. Give each an interface of its own, with another name or [Alias]."
                    );
                classes.Add(grain);
                found.AddRange(FindProblems(grain, container).Distinct(StringComparer.Ordinal));
            }

            problems.AddRange(found.Select(problem => (type, problem)));
        }

        return (classes, problems);
    }

    /// <summary>
    /// Finds the problems that must be ruled out before the class's methods and stored data can be analysed (see
    /// <see cref="GrainClass"/>).
    /// </summary>
    public static IEnumerable<string> FindBasicProblems(Type type)
    {
        if (!type.IsAssignableTo(typeof(IGrainInstance)))
            yield return $"{type.Name} implements an {nameof(IReplicatedGrain)}, but would run on one silo alone. Derive it from ReplicatedGrain or ReplicatedGrain<TState>.";
        if (type.ContainsGenericParameters)
            yield return $"{TypeNames.Describe(type)} is generic, which a replicated grain cannot be. Make it abstract, and derive a class for each type argument.";
        var leaves = GrainInterface.LeavesOf(type);
        if (leaves.Length == 0)
            yield return $"{type.Name} must implement an interface that extends {nameof(IReplicatedGrain)}.";
        if (
            leaves.Length > 1
            && (
                leaves.Any(static contract => !contract.IsVisible)
                || leaves.DistinctBy(static contract => GrainInterface.Of(contract).KeyType).Count() > 1
            )
        )
            yield return $"{type.Name} has several grain interfaces, so they must be public and have the same kind of key.";
        if (
            PrivateAttribute.IsOn(type)
            && Array.Find(GrainInterface.AllOf(type), static contract =>
                contract.IsAssignableTo(typeof(IReplicatedGrain)) && !PrivateAttribute.IsOn(contract)
            )
                is { } open
        )
            yield return $"{type.Name} is private, but a plain client could send its calls through {open.Name}. Mark {open.Name} [Private] too, or do not let it extend {nameof(IReplicatedGrain)}.";
        if (type.GetCustomAttribute<KeepHistoryAttribute>() is { Days: < 0 or > KeepHistoryAttribute.MaxDays } history)
            yield return $"{type.Name} keeps its history for {history.Days} days. Choose 1 to {KeepHistoryAttribute.MaxDays}, or leave Days out.";
        if (type.GetConstructors().Length != 1)
            yield return $"{type.Name} must have exactly one public constructor.";
    }

    private static IEnumerable<string> FindUnreplicated(Type type) =>
        type.GetInterfaces()
            .Where(static contract => contract.IsAssignableTo(typeof(IAddressable)) && contract != typeof(IRemindable))
            .SelectMany(static contract => contract.GetInterfaces().Append(contract))
            .Distinct()
            .Where(contract =>
                contract != typeof(IRemindable)
                && !GrainInterface.AllOf(type).Contains(contract)
                && contract.GetMethods(TypeMember.AnyInstance).Length > 0
            )
            .Select(plain =>
                $"{type.Name} implements {plain.Name}, whose methods the replicas would not execute. Make {plain.Name} extend {nameof(IReplicatedGrain)}, or remove it."
            );

    /// <summary>Finds hooks that Orleans would call, but that replicas never call.</summary>
    private static IEnumerable<string> FindIgnored(Type type)
    {
        if (type.IsAssignableTo(typeof(IIncomingGrainCallFilter)))
            yield return $"{type.Name} is its own {nameof(IIncomingGrainCallFilter)}, which replicas do not run. Use [Authorize] and [GrainsOnly], or check Caller in its methods.";
        var methods = type.GetMethods(TypeMember.AnyInstance)
            .Where(static method => method.DeclaringType != typeof(Grain));
        if (
            methods.Any(static method =>
                method.Name.EndsWith(nameof(IGrainBase.OnDeactivateAsync), StringComparison.Ordinal)
            )
        )
            yield return $"{type.Name}.OnDeactivateAsync would never be called. Remove it: fields and states are stored after each call.";
        if (
            methods.Any(static method =>
                method.Name == nameof(IGrainBase.OnActivateAsync)
                && method.GetBaseDefinition() == method
                && !TypeNames.IsOurs(method.DeclaringType!)
            )
        )
            yield return $"{type.Name}.OnActivateAsync would never be called. Declare it as: public override Task OnActivateAsync(CancellationToken cancellationToken).";
    }

    private static IEnumerable<string> FindProblems(GrainClass grain, IServiceProviderIsKeyedService? container)
    {
        var methods = GrainInterface
            .AllOf(grain.Type)
            .SelectMany(static contract => contract.GetMethods())
            .Where(static method => !method.IsStatic);
        string?[] problems =
        [
            .. GrainInterface.LeavesOf(grain.Type).Select(static contract => GrainInterface.Of(contract).Problem),
            .. grain
                .Facets.Where(facet => grain.RetiredStates.Contains(facet.Name))
                .Select(facet =>
                    $"{grain.Type.Name} has the state or collection '{facet.Name}', and also retires it. To keep its data, remove [RetiredState]. To begin empty, give the new one another name."
                ),
            grain.Fields.Problem is { } clash ? $"{grain.Type.Name} {clash}" : null,
            .. methods.Select(GrainMethod.FindProblem),
            .. grain
                .ImplicitSubscriptions.Where(static subscription =>
                    subscription.GetType() != typeof(ImplicitStreamSubscriptionAttribute)
                    || subscription.StreamIdMapper is not null
                    || !TypeNames.IsOfPlatform(subscription.Predicate.GetType())
                )
                .Select(_ =>
                    $"{grain.Type.Name} subscribes with a pattern, a predicate or a mapper, which the build cannot check. Name each namespace in an [ImplicitStreamSubscription]."
                ),
            .. AccessRule.FindProblems(grain.Type),
            .. grain.Migrations.Select(static migration => migration.FindProblem()),
            .. grain.Upcasters.Problems,
            .. IDeclaredName.FindProblems(grain),
            .. grain.Indexes.Select(static index => index.FindProblem() is { } problem ? $"{index} {problem}" : null),
            grain.OwnersGetter is { } getter && new GetterCode(grain, getter).Problem is { } unstored
                ? $"{grain.Name}.Owners {unstored}"
                : null,
            .. Duplicates(grain.Indexes.Select(static index => index.Name))
                .Select(name => $"{grain.Name} has two indexes {name}. Rename one of the properties."),
            .. Duplicates(grain.Methods.Select(static entry => entry.Method.Name))
                .Select(name => DescribeClash(grain, name)),
            .. Duplicates(grain.Facets.Select(static facet => facet.Name))
                .Select(name => $"{grain.Name} has two states or collections '{name}'. Give one of them another name."),
            .. grain
                .Facets.Where(static facet => facet.Problem is not null)
                .Select(facet => $"{grain.Name}.{facet.Name} {facet.Problem}"),
            .. grain
                .Values.Where(static part => part.Codec.Problem is not null)
                .Select(static part => $"{part.Path} {part.Codec.Problem}"),
            .. (container is null ? [] : grain.Constructor.FindMissing(container)).Select(parameter =>
                $"{grain.Type.Name} asks for a {TypeNames.Describe(parameter.ParameterType)}, which is not registered. Add it to the services of the silo or the tester."
            ),
        ];
        return problems.OfType<string>();
    }

    private static string DescribeClash(GrainClass grain, string name)
    {
        var methods = grain.Methods.Where(entry => entry.Method.Name == name).Select(static entry => entry.Method.Info);
        return methods.All(methods.First().HasSameMetadataDefinitionAs)
            ? $"{grain.Name} inherits {name} from {string.Join(" and ", methods.Select(static method => TypeNames.Describe(method.DeclaringType!)))}, so no [Alias] can tell them apart. Declare these methods directly in the grain's interface instead."
            : $"{grain.Name} has two methods {name}. Give one of them an [Alias].";
    }

    private static IEnumerable<string> Duplicates(IEnumerable<string> names) =>
        names
            .CountBy(static name => name, StringComparer.Ordinal)
            .Where(static count => count.Value > 1)
            .Select(static count => count.Key);
}
