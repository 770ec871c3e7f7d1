namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Resolves the callbacks with which a grain class receives stream items and the answers of its
/// <see cref="GrainOutbox"/>. No grain stays in memory between calls, so a callback is stored as the name of a method.
/// </summary>
internal sealed class GrainCallbacks(Type grain)
{
    private readonly ConcurrentDictionary<string, MethodInfo?> _byName = new(StringComparer.Ordinal);

    /// <exception cref="OperationRejectedException">
    /// The callback is not an instance method of this grain, or is a lambda, generic or overloaded.
    /// </exception>
    public string NameOf(Delegate callback, IGrainInstance instance) =>
        callback.HasSingleTarget
        && callback.Target == instance
        && !callback.Method.Name.Contains('<')
        && Find(callback.Method.Name)?.GetBaseDefinition().MethodHandle
            == callback.Method.GetBaseDefinition().MethodHandle
            ? callback.Method.Name
            : throw new OperationRejectedException(
                $"A callback of {grain.Name} is stored by its name, so it cannot be a lambda. Pass a method of the grain that is not static, generic or overloaded."
            );

    /// <exception cref="OperationRejectedException">There is no such method with this many parameters.</exception>
    public MethodInfo Get(string name, int parameters) =>
        Find(name) is { } method
        && method.GetParameters().Length == parameters
        && method.ReturnType.IsAssignableTo(typeof(Task))
            ? method
            : throw new OperationRejectedException(
                $"{grain.Name} no longer has the callback {name}. Keep that method, with its name and parameters"
            );

    /// <summary>Finds the type of the item or answer that a method takes; null if the method is no such callback.</summary>
    public (Type Input, ParameterInfo Parameter)? FindInput(string name) =>
        Find(name)?.GetParameters() switch
        {
            [var item, var token] when token.ParameterType == typeof(StreamSequenceToken) => (item.ParameterType, item),
            [{ ParameterType: { GenericTypeArguments: [var answer] } type } result]
                when type.GetGenericTypeDefinition() == typeof(OutboxResult<>) => (answer, result),
            _ => null,
        };

    /// <summary>The <see cref="IAsyncObserver{T}"/> interfaces of the class, sorted by name.</summary>
    public Type[] Observers =>
        field ??= [
            .. grain
                .GetInterfaces()
                .Where(static contract =>
                    contract.IsGenericType && contract.GetGenericTypeDefinition() == typeof(IAsyncObserver<>)
                )
                .OrderBy(static contract => $"{contract}", StringComparer.Ordinal),
        ];

    /// <summary>Finds which of the <see cref="Observers"/> receives an item; null if there is none.</summary>
    /// <inheritdoc cref="GrainClass.FindRetiredEvent" path="/param"/>
    public Type? ObserverFor(string name, string fullName = "") =>
        Observers is [var only]
            ? only
            : Array.Find(Observers, one => TypeNames.AreSame(KnownTypes.NameOf(one.GenericTypeArguments[0]), fullName))
                ?? Array.Find(Observers, one => TypeNames.DescribeByAlias(one.GenericTypeArguments[0]) == name);

    public static Task Invoke(MethodInfo method, IGrainInstance instance, params object?[] arguments) =>
        (Task)method.Invoke(instance, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null)!;

    private MethodInfo? Find(string name) =>
        _byName.GetOrAdd(
            name,
            static (name, grain) =>
                TypeNames
                    .AncestorsOf(grain)
                    .Select(ancestor => ancestor.GetMember(name, MemberTypes.Method, TypeMember.Own))
                    .FirstOrDefault(static methods => methods.Length > 0)
                    is [MethodInfo { IsGenericMethod: false } only]
                    ? only
                    : null,
            grain
        );
}
