using Mono.Cecil;

namespace OrleansPbft.Weaver;

/// <summary>Which checked method calls which, or triggers which static constructor.</summary>
internal sealed class CallGraph
{
    private readonly Dictionary<MethodDefinition, HashSet<MethodDefinition>> _callees = [];

    public void Add(MethodDefinition caller, MethodDefinition callee)
    {
        if (!_callees.TryAdd(caller, [callee]))
            _callees[caller].Add(callee);
    }

    /// <summary>All that a method calls, directly or not. It is among them only if it is recursive.</summary>
    /// <param name="isFollowed">False for methods to leave out, with everything that only they lead to.</param>
    public HashSet<MethodDefinition> CalleesOf(MethodDefinition start, Func<MethodDefinition, bool>? isFollowed = null)
    {
        var found = new HashSet<MethodDefinition>();
        var pending = new Stack<MethodDefinition>([start]);
        while (pending.TryPop(out var method))
        {
            foreach (var callee in _callees.GetValueOrDefault(method) ?? [])
            {
                if (isFollowed?.Invoke(callee) != false && found.Add(callee))
                    pending.Push(callee);
            }
        }

        return found;
    }
}
