namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds the <c>Apply</c> overload of a journaled grain's state for an event, as Orleans does with dynamic binding.</summary>
internal static class ApplyMethods
{
    public static IEnumerable<Type> EventTypesOf(Type state) => MethodsOf(state).Select(EventTypeOf);

    /// <exception cref="OperationRejectedException">No method takes that event, or none is the most specific.</exception>
    public static void Invoke<TState>(TState state, object @event)
        where TState : class
    {
        var method = Cache<TState>.ByEvent.GetOrAdd(@event.GetType(), static type => Find(typeof(TState), type))
            ?? throw new OperationRejectedException(
                $"{typeof(TState).Name} needs one public method Apply({TypeNames.Describe(@event.GetType())}). Add it, or override TransitionState."
            );
        method(state, @event);
    }

    private static IEnumerable<MethodInfo> MethodsOf(Type state) =>
        state
            .GetMethods(BindingFlags.Instance | BindingFlags.Public)
            .Where(static method =>
                method is { Name: "Apply", IsGenericMethod: false } && method.GetParameters().Length == 1
            );

    private static Type EventTypeOf(MethodInfo method) => method.GetParameters()[0].ParameterType;

    private static Action<object, object> Bind(MethodInfo method, Func<object, object> convert)
    {
        var invoker = MethodInvoker.Create(method);
        return (state, @event) => invoker.Invoke(state, convert(@event));
    }

    /// <summary>Finds the only method that takes a union with the event among its cases.</summary>
    private static Action<object, object>? FindForUnion(Type state, Type @event) =>
        (
            from method in MethodsOf(state)
            from one in Codecs.For(state.Assembly).EventsOf(EventTypeOf(method))
            where @event.IsAssignableTo(one.Type)
            select (Method: method, one.Close)
        )
            .DistinctBy(static found => found.Method)
            .ToArray()
            is [var (only, close)]
            ? Bind(only, close)
            : null;

    private static Action<object, object>? Find(Type state, Type @event)
    {
        var fitting = MethodsOf(state).Where(method => @event.IsAssignableTo(EventTypeOf(method))).ToList();
        if (fitting is [])
            return FindForUnion(state, @event);
        return
            fitting.FindAll(method =>
                fitting.TrueForAll(other => EventTypeOf(method).IsAssignableTo(EventTypeOf(other)))
            )
                is [var best]
            ? Bind(best, static same => same)
            : null;
    }

    private static class Cache<TState>
    {
        public static readonly ConcurrentDictionary<Type, Action<object, object>?> ByEvent = new();
    }
}
