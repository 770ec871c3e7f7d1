namespace OrleansPbft.ReplicatedGrains;

/// <summary>Binds an <see cref="ObserverCall"/> to a method of an observer.</summary>
internal static partial class ObserverCalls
{
    /// <summary>Leaves out the versions of assemblies, which may differ between replicas with the same code.</summary>
    public static string NameOf(Type contract) => Versions().Replace(contract.AssemblyQualifiedName!, "");

    /// <exception cref="PbftResultUnreadableException">None of the interfaces has the called method.</exception>
    public static GrainMethod FindMethod(this ObserverCall call, Type[] interfaces, string name) =>
        interfaces
            .Where(contract => NameOf(contract) == call.Interface)
            .SelectMany(static contract => contract.GetMethods())
            .Select(GrainMethod.Of)
            .FirstOrDefault(method => method.Name == name || method.Signature == name)
        ?? throw Unreadable(name, new MissingMethodException($"{call.Interface} has no such method."));

    /// <exception cref="PbftResultUnreadableException">The arguments do not fit the method.</exception>
    public static object?[] ReadArguments(this ObserverCall call, GrainMethod method, ValueReader reader)
    {
        try
        {
            return method.ReadArguments(call.Args, reader, call.Names);
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw Unreadable(method.Name, failure);
        }
    }

    private static PbftResultUnreadableException Unreadable(string method, Exception cause) =>
        PbftResultUnreadableException.Of($"The call that notified an observer with {method}", cause);

    [GeneratedRegex(@", (Version|Culture|PublicKeyToken)=[^,\]]*")]
    private static partial Regex Versions();
}
