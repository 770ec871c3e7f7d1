using Mono.Cecil;

namespace OrleansPbft.Weaver;

/// <summary>Finds static constructors whose result depends on when they run.</summary>
internal sealed class StaticConstructorRules
{
    private readonly Dictionary<MethodDefinition, MethodReference> _environmentReads = [];

    public void AddEnvironmentRead(MethodDefinition reader, MethodReference read) =>
        _environmentReads.TryAdd(reader, read);

    /// <summary>Call this when the call graph is complete.</summary>
    public Violation? Check(MethodDefinition method, CallGraph calls)
    {
        if (!method.IsStaticConstructor())
            return null;
        var type = Rules.NameOf(method.DeclaringType);
        var callees = calls.CalleesOf(method);
        if (callees.Prepend(method).FirstOrDefault(_environmentReads.ContainsKey) is { } reader)
        {
            return new(
                Rules.StaticState,
                $"The static fields of '{type}' are initialized once in each process, so '{Rules.NameOf(_environmentReads[reader])}' "
                    + "gives each replica another value. Use a constant, keep the value in State, or make the object in the call."
            );
        }

        var partner = callees.FirstOrDefault(other =>
            other != method && other.IsStaticConstructor() && calls.CalleesOf(other).Contains(method)
        );
        return partner is null
            ? null
            : new(
                Rules.StaticState,
                $"The static fields of '{type}' and '{Rules.NameOf(partner.DeclaringType)}' need each other, so their values "
                    + "depend on which class a process uses first. Move them into one class."
            );
    }
}
