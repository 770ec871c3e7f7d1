namespace OrleansPbft.Weaver;

/// <summary>Finds the methods of OrleansPbft.ReplicatedGrains whose calls the weaver inserts into grain code.</summary>
internal sealed class RuntimeLibrary(References references)
{
    public const string Name = "OrleansPbft.ReplicatedGrains";
    public const string PublicNamespace = "OrleansPbft";
    public const string Environment = $"{PublicNamespace}.GrainEnvironment";

    private readonly ILookup<string, MethodDefinition> _methods = references
        .Resolve(Name)!
        .MainModule.Types.Where(static type =>
            type.IsPublic
            && (
                type.Namespace == $"{Name}.CompilerServices"
                || type.FullName is Environment or $"{PublicNamespace}.GrainMeter"
            )
        )
        .SelectMany(static type => type.Methods)
        .Where(static method => method.IsPublic)
        .ToLookup(static method => method.Name, StringComparer.OrdinalIgnoreCase);

    public static bool Is(ModuleDefinition module) => module.Assembly.Name.Name == Name;

    /// <summary>The overloads of a name, in the order of their declaration.</summary>
    public IEnumerable<MethodDefinition> Overloads(string name) => _methods[name];

    public MethodDefinition Method(string name) => _methods[name].Single();
}
