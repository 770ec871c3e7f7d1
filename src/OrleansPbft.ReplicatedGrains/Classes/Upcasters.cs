namespace OrleansPbft.ReplicatedGrains;

/// <summary>The methods of a grain class that have an <see cref="UpcastAttribute"/>. Thread-safe.</summary>
internal sealed class Upcasters
{
    private const string Manual = "See 'pbft docs state change-an-event'.";

    private readonly OrderedDictionary<Type, MethodInfo> _byOldClass = [];

    public Upcasters(Type grain)
    {
        var ancestors = TypeNames.AncestorsOf(grain).ToArray();
        var root = Array
            .Find(ancestors, static type => TypeNames.IsOurs(type) && type.GenericTypeArguments is [_, _])
            ?.GenericTypeArguments[1];
        var methods = ancestors
            .Where(static type => !TypeNames.IsOurs(type))
            .SelectMany(static type =>
                type.GetMethods(TypeMember.Own | BindingFlags.Static).OrderBy(static method => method.MetadataToken)
            )
            .Where(static method => method.IsDefined(typeof(UpcastAttribute)));
        foreach (var method in methods)
        {
            if (TryAdd(method, root) is { } problem)
                Problems.Add($"{grain.Name}.{method.Name} has [Upcast], but {problem} {Manual}");
        }
    }

    /// <summary>The classes that the methods take and return.</summary>
    public IEnumerable<Type> EventTypes =>
        _byOldClass.Keys.Concat(_byOldClass.Values.Select(static method => method.ReturnType));

    public List<string> Problems { get; } = [];

    /// <summary>Converts an event until its class has no method.</summary>
    /// <exception cref="OperationRejectedException">A method has returned null.</exception>
    public object Apply(object @event)
    {
        while (_byOldClass.TryGetValue(@event.GetType(), out var method))
        {
            GrainMeter.Charge(GrainPrices.StepsPerLookup);
            @event = method.Invoke(null, BindingFlags.DoNotWrapExceptions, binder: null, [@event], culture: null)
                ?? throw new OperationRejectedException(
                    $"{method.DeclaringType!.Name}.{method.Name} has returned null. Return an event, which may be one that changes nothing. {Manual}"
                );
        }

        return @event;
    }

    /// <param name="root">The base type of the journal's events; null if the class has no journal.</param>
    /// <returns>Why the method was not added; null if it was.</returns>
    private string? TryAdd(MethodInfo method, Type? root)
    {
        if (root is null)
            return "only the events of a ReplicatedJournaledGrain are converted. Remove the attribute.";
        if (
            method is not { IsStatic: true, IsGenericMethod: false }
            || method.GetParameters() is not [{ ParameterType: { IsClass: true, IsAbstract: false } old }]
            || !IsEvent(old)
            || !IsEvent(method.ReturnType)
        )
            return $"it must be static, take one event of a class that is not abstract, and return an event. Both must derive from {TypeNames.Describe(root)}.";
        if (UnionCase.IsUnion(method.ReturnType))
            return "it returns a union. Return the class of the new event.";
        if (!_byOldClass.TryAdd(old, method))
            return $"{_byOldClass[old].Name} converts {old.Name} too. Keep one of them.";

        // The earlier methods have no cycle, so any cycle includes this method.
        List<MethodInfo> reached = [method];
        for (var i = 0; i < reached.Count; i++)
        {
            var result = reached[i].ReturnType;
            if (old.IsAssignableTo(result))
                return $"the result of {reached[i].Name} may be a {old.Name} again, which would be a cycle. Return a newer class, and no base class of {old.Name}.";
            reached =
            [
                .. reached.Union(
                    _byOldClass.Where(next => next.Key.IsAssignableTo(result)).Select(static next => next.Value)
                ),
            ];
        }

        return null;

        bool IsEvent(Type type) => type.IsAssignableTo(root) && !type.IsByRef && !TypeNames.IsOfPlatform(type);
    }
}
