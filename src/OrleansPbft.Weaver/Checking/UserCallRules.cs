namespace OrleansPbft.Weaver;

/// <summary>Checks the calls from grain code to the application's own methods, and to third-party libraries.</summary>
internal sealed class UserCallRules(TypeHierarchy types)
{
    /// <summary>True if the call goes to another replicated grain. That grain is checked when its own project is built.</summary>
    public bool IsGrainCall(MethodDefinition called) =>
        called.DeclaringType is { IsInterface: true } type
        && (types.Inherits(type, "Orleans.IRemindable") || types.DescendantsOf(type).Any(types.IsReplicated));

    /// <summary>True for a call of a grain observer. The observer usually runs in a client, whose code needs no check.</summary>
    public bool IsObserverCall(MethodDefinition called) =>
        called.DeclaringType is { IsInterface: true } type && types.IsObserver(type);

    public Violation? Check(MethodDefinition user, MethodDefinition called)
    {
        var type = called.DeclaringType;
        if (type.IsDelegate() || IsGrainCall(called) || IsObserverCall(called))
            return null;
        if (types.Inherits(type, "Orleans.Runtime.IAddressable") && type.IsInterface)
        {
            var advice = $"Let {type.PlainName()} extend IReplicatedGrain, or let it subscribe to a stream.";
            return Rules.Refuse(Rules.Orleans, called, advice);
        }

        if (called.IsAbstract && !types.ImplementationsOf(called).Any())
        {
            return new(
                Rules.Unknown,
                $"The build sees no implementation of '{Rules.NameOf(called)}', so it cannot check one. "
                    + $"Move the class into this project, or mark {type.PlainName()} [Trusted]."
            );
        }

        return called is { IsAbstract: false, HasBody: false }
            ? Rules.Refuse(Rules.Uncounted, called)
            : PlatformRules.CheckHashCode(user, called);
    }
}
