namespace OrleansPbft.Weaver;

/// <summary>Records, for each method of grain code, the methods that it calls and the static constructors that it triggers.</summary>
internal sealed class CallGraph
{
    private readonly Dictionary<MethodDefinition, HashSet<MethodDefinition>> _callees = [];

    public void Add(MethodDefinition caller, MethodDefinition callee)
    {
        if (!_callees.TryAdd(caller, [callee]))
            _callees[caller].Add(callee);
    }

    public IEnumerable<MethodDefinition> DirectCalleesOf(MethodDefinition caller) =>
        _callees.GetValueOrDefault(caller) ?? [];

    /// <summary>Returns all direct and indirect callees of a method. They include the method itself only if it is recursive.</summary>
    /// <param name="isFollowed">Returns false for a method that the search must neither return nor enter.</param>
    public HashSet<MethodDefinition> CalleesOf(MethodDefinition start, Func<MethodDefinition, bool>? isFollowed = null)
    {
        var found = new HashSet<MethodDefinition>();
        var pending = new Stack<MethodDefinition>([start]);
        while (pending.TryPop(out var method))
        {
            foreach (var callee in DirectCalleesOf(method))
            {
                if (isFollowed?.Invoke(callee) != false && found.Add(callee))
                    pending.Push(callee);
            }
        }

        return found;
    }
}
