using System.Reflection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Refuses what Orleans accepts, and what would silently mean something else in a replicated grain.</summary>
internal static class GrainRules
{
    private const BindingFlags AnyInstance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly Type[] OtherKeys =
    [
        typeof(IGrainWithIntegerKey),
        typeof(IGrainWithGuidKey),
        typeof(IGrainWithIntegerCompoundKey),
        typeof(IGrainWithGuidCompoundKey),
    ];

    /// <summary>Refuses a class of which Orleans would run any method on one silo alone.</summary>
    /// <exception cref="NotSupportedException">The message says what to change.</exception>
    public static void RequireReplicated(Type type)
    {
        if (!type.IsSubclassOf(typeof(ReplicatedGrain)))
        {
            throw new NotSupportedException(
                $"{type.Name} implements an {nameof(IReplicatedGrain)}, but would run on one silo alone. Derive it from ReplicatedGrain or ReplicatedGrain<TState>."
            );
        }

        var callable = type.GetInterfaces()
            .Where(static one => one.IsAssignableTo(typeof(IAddressable)))
            .SelectMany(static one => one.GetInterfaces().Append(one));
        if (
            callable.FirstOrDefault(static one =>
                !one.IsAssignableTo(typeof(IReplicatedGrain)) && one.GetMethods(AnyInstance).Length > 0
            ) is
            { } plain
        )
        {
            throw new NotSupportedException(
                $"{type.Name} implements {plain.Name}, whose methods would run on one silo alone. Let {plain.Name} extend {nameof(IReplicatedGrain)}, or remove it."
            );
        }

        if (
            type.GetInterfaceMap(typeof(IIncomingGrainCallFilter)).TargetMethods[0].DeclaringType
            != typeof(ReplicatedGrain)
        )
        {
            throw new NotSupportedException(
                $"{type.Name} is its own {nameof(IIncomingGrainCallFilter)}, which replicas do not run, and which keeps Orleans' calls from them. Check callers in its methods."
            );
        }
    }

    /// <summary>Refuses a class that relies on something that replicas do not do.</summary>
    /// <exception cref="NotSupportedException">The message says what to change.</exception>
    public static void RequireSupported(Type type)
    {
        var parameters = type.GetConstructors().SelectMany(static one => one.GetParameters());
        if (
            parameters.FirstOrDefault(static one => one.ParameterType.IsAssignableTo(typeof(IGrainFactory))) is
            { } factory
        )
        {
            throw new NotSupportedException(
                $"{type.Name} asks for an {factory.ParameterType.Name}, whose calls would leave the transaction. Remove the parameter, and use the property GrainFactory."
            );
        }

        var methods = type.GetMethods(AnyInstance)
            .Concat(type.GetInterfaces().SelectMany(static one => one.GetMethods()));
        if (
            methods.FirstOrDefault(static one =>
                one.CustomAttributes.Any(static one => one.AttributeType.FullName == "Orleans.TransactionAttribute")
            ) is
            { } method
        )
        {
            throw new NotSupportedException(
                $"{method.DeclaringType!.Name}.{method.Name} has [Transaction], but the abort of an Orleans transaction cannot take a replicated call back. "
                    + "Remove it, and make its callers replicated grains: all calls that one of them makes are one transaction."
            );
        }

        if (
            type.GetMethods(AnyInstance)
                .FirstOrDefault(static one => one.Name is "OnActivateAsync" or "OnDeactivateAsync") is
            { } hook
        )
        {
            throw new NotSupportedException(
                $"{type.Name}.{hook.Name} would never be called, because each call makes the grain anew. Give the members of its state defaults."
            );
        }
    }

    /// <summary>
    /// Refuses an interface with a key that is no string. Orleans and other clients would spell such a key differently,
    /// and reach different grains.
    /// </summary>
    /// <exception cref="NotSupportedException">The message says what to change.</exception>
    public static void RequireStringKey(Type contract)
    {
        if (Array.Find(OtherKeys, contract.IsAssignableTo) is not { } other)
            return;
        throw new NotSupportedException(
            $"{contract.Name} is an {other.Name}, but the key of a replicated grain is a string. Remove that, and pass key.ToString()."
        );
    }
}
