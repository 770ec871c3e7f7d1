using System.Runtime.Loader;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds the class of a stored event, stream item or request, among the types that a grain's code can name.
/// Thread-safe.
/// </summary>
internal sealed class KnownTypes(GrainClass grain)
{
    private readonly ConcurrentDictionary<(string Name, string? Namespace), Type?> _events = [];
    private readonly ConcurrentDictionary<string, Type?> _items = [];

    /// <summary>Loads a referenced assembly only when a search gets that far.</summary>
    private IEnumerable<Assembly> Assemblies =>
        TypeNames
            .AncestorsOf(grain.Type)
            .Select(static ancestor => ancestor.Assembly)
            .Where(static assembly => !TypeNames.IsOfPlatform(assembly) && assembly != typeof(KnownTypes).Assembly)
            .DefaultIfEmpty(grain.Type.Assembly) // for the tester's own grain
            .SelectMany(static assembly => LoadReferences(assembly).Prepend(assembly))
            .Distinct();

    public IEnumerable<Type> OfApplication =>
        Assemblies.Where(static assembly => !TypeNames.IsOfPlatform(assembly)).SelectMany(LoadTypes);

    /// <summary>A type's <c>[Alias]</c>, or else its full name with its type arguments, and without assemblies.</summary>
    public static string NameOf(Type type) => (type.IsGenericType ? null : TypeNames.AliasOf(type)) ?? type.ToString();

    /// <summary>The <see cref="NameOf"/> of a generic type without anonymous parts; otherwise null.</summary>
    public static string? NameIfGeneric(Type type) =>
        type.IsGenericType && NameOf(type) is var name && !name.Contains('<') ? name : null;

    /// <summary>Finds the class of an event by the names that its subscribers see; null if there is none.</summary>
    public Type? Find(string name, string? @namespace) =>
        _events.GetOrAdd((name, @namespace), _ =>
            OfApplication.FirstOrDefault(type => TypeNames.IsNamed(type, name, @namespace))
        );

    /// <summary>Finds a class by its <see cref="NameOf"/>; null if there is none, or if it is anonymous.</summary>
    public Type? Find(string name) => _items.GetOrAdd(name, static (name, known) => known.Search(name), this);

    public static IEnumerable<Assembly> LoadReferences(Assembly assembly)
    {
        var context = AssemblyLoadContext.GetLoadContext(assembly) ?? AssemblyLoadContext.Default;
        return assembly.GetReferencedAssemblies().Select(TryLoad).OfType<Assembly>();

        Assembly? TryLoad(AssemblyName name)
        {
            try
            {
                return context.LoadFromAssemblyName(name);
            }
            catch (FileNotFoundException)
            {
                return null; // an optional dependency that is not deployed, so it cannot run either
            }
        }
    }

    private static IEnumerable<Type> LoadTypes(Assembly assembly)
    {
        try
        {
            return assembly.GetTypes();
        }
        catch (ReflectionTypeLoadException incomplete)
        {
            return incomplete.Types.OfType<Type>(); // the others need a dependency that is not deployed
        }
    }

    private Type? Search(string name) =>
        name.Contains("<>", StringComparison.Ordinal) ? null
        : name.EndsWith(']')
            ? Type.GetType(name, assemblyResolver: null, (_, part, _) => FindPlain(part)) ?? FindPlain(name)
        : FindPlain(name) is { } type && TypeNames.AreSame(NameOf(type), name) ? type
        : null; // another alias is another name, as it is for subscribers and handlers

    /// <summary>Searches for an alias only if it must, because that loads all types of the application.</summary>
    private Type? FindPlain(string name)
    {
        var named = Assemblies
            .Select(assembly => assembly.GetType(name))
            .FirstOrDefault(static type => type is not null);
        return named is not null && TypeNames.AliasOf(named) is null
            ? named
            : OfApplication.FirstOrDefault(type => TypeNames.AreSame(TypeNames.AliasOf(type), name)) ?? named;
    }
}
