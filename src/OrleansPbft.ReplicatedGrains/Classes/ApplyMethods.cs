using System.Collections.Concurrent;
using System.Reflection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds the <c>Apply</c> overload of a journaled grain's state for an event, as Orleans does with dynamic binding.
/// </summary>
internal static class ApplyMethods
{
    /// <summary>The types of the events that a state can apply.</summary>
    public static IEnumerable<Type> EventTypesOf(Type state) => MethodsOf(state).Select(EventTypeOf);

    /// <exception cref="OperationRejectedException">No method takes that event, or none is the most specific.</exception>
    public static void Invoke<TState>(TState state, object @event)
        where TState : class
    {
        var method = Cache<TState>.ByEvent.GetOrAdd(@event.GetType(), static type => Find(typeof(TState), type))
            ?? throw new OperationRejectedException(
                $"{typeof(TState).Name} needs one public method Apply({TypeNames.Describe(@event.GetType())}). Add it, or override TransitionState."
            );
        method.Invoke(state, @event);
    }

    private static IEnumerable<MethodInfo> MethodsOf(Type state) =>
        state
            .GetMethods(BindingFlags.Instance | BindingFlags.Public)
            .Where(static method =>
                method is { Name: "Apply", IsGenericMethod: false } && method.GetParameters().Length == 1
            );

    private static Type EventTypeOf(MethodInfo method) => method.GetParameters()[0].ParameterType;

    private static MethodInvoker? Find(Type state, Type @event)
    {
        var fitting = MethodsOf(state).Where(method => @event.IsAssignableTo(EventTypeOf(method))).ToList();
        return
            fitting.FindAll(method =>
                fitting.TrueForAll(other => EventTypeOf(method).IsAssignableTo(EventTypeOf(other)))
            )
                is [var best]
            ? MethodInvoker.Create(best)
            : null;
    }

    private static class Cache<TState>
    {
        public static readonly ConcurrentDictionary<Type, MethodInvoker?> ByEvent = new();
    }
}
