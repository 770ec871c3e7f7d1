namespace OrleansPbft.Weaver;

/// <summary>
/// Finds static constructors that read the time or random values. A static constructor runs once in each process, so
/// each replica would keep a different value.
/// </summary>
internal sealed class StaticConstructorRules
{
    private readonly Dictionary<MethodDefinition, MethodReference> _environmentReads = [];

    public void AddEnvironmentRead(MethodDefinition reader, MethodReference read) =>
        _environmentReads.TryAdd(reader, read);

    /// <summary>Checks a method if it is a static constructor. The call graph must be complete.</summary>
    public Violation? Check(MethodDefinition method, CallGraph calls)
    {
        if (
            !method.IsStaticConstructor()
            || calls.CalleesOf(method).Prepend(method).FirstOrDefault(_environmentReads.ContainsKey) is not { } reader
        )
            return null;
        return new(
            Rules.StaticState,
            $"The static fields of '{Rules.NameOf(method.DeclaringType)}' are initialized once in each process, so '{Rules.NameOf(_environmentReads[reader])}' "
                + "gives each replica a different value. Use a constant, keep the value in State, or make the object in the call."
        );
    }
}
