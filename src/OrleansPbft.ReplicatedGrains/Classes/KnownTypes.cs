using System.Reflection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds the class of a stored event, stream item or request, among the types that a grain's code can name.
/// </summary>
internal sealed class KnownTypes(GrainClass grain)
{
    private readonly Dictionary<(string Name, string? Namespace), Type?> _events = [];
    private readonly Dictionary<string, Type?> _items = [];
    private readonly Dictionary<string, Type?> _requests = [];

    private readonly Assembly[] _assemblies =
    [
        .. GrainClass
            .AncestorsOf(grain.Type)
            .Select(static ancestor => ancestor.Assembly)
            .Where(static assembly => !TypeNames.IsOfPlatform(assembly) && assembly != typeof(ReplicatedGrain).Assembly)
            .SelectMany(static assembly => assembly.GetReferencedAssemblies().Select(Assembly.Load).Prepend(assembly))
            .Distinct(),
    ];

    private IEnumerable<Type> OfApplication =>
        _assemblies
            .Where(static assembly => !TypeNames.IsOfPlatform(assembly))
            .SelectMany(static assembly => assembly.GetTypes());

    /// <summary>
    /// A type's <c>[Alias]</c>, or else its full name with its type arguments, and without assemblies.
    /// </summary>
    public static string NameOf(Type type) => (type.IsGenericType ? null : TypeNames.AliasOf(type)) ?? type.ToString();

    /// <summary>The <see cref="NameOf"/> of a generic type without anonymous parts; otherwise null.</summary>
    public static string? NameIfGeneric(Type type) =>
        type.IsGenericType && NameOf(type) is var name && !name.Contains('<') ? name : null;

    /// <summary>Returns null if there is no such class.</summary>
    public Type? Find(StoredEvent published) =>
        published.Class is { } name
            ? Find(name)
            : Cached(_events, (published.Name, published.Namespace), () =>
                OfApplication.FirstOrDefault(type => GrainEvent.IsOf(type, published.Name, published.Namespace))
            );

    /// <inheritdoc cref="Find(StoredEvent)"/>
    public Type? Find(OutboxRequest request)
    {
        if (request.Class is { } name)
            return Find(name) is { } generic && OutboxHandler.NameOf(generic) == request.Name ? generic : null;
        return Cached(_requests, request.Name, () =>
            OfApplication.FirstOrDefault(type => OutboxHandler.NameOf(type) == request.Name)
        );
    }

    private static Type? Cached<TKey>(Dictionary<TKey, Type?> found, TKey key, Func<Type?> find)
        where TKey : notnull => found.TryGetValue(key, out var type) ? type : found[key] = find();

    private Type? Find(string name) =>
        Cached(_items, name, () =>
            Type.GetType(name, assemblyResolver: null, (_, part, _) => FindPlain(part)) ?? FindPlain(name)
        );

    private Type? FindPlain(string name) =>
        OfApplication.FirstOrDefault(type => TypeNames.AliasOf(type) == name)
        ?? _assemblies.Select(assembly => assembly.GetType(name)).FirstOrDefault(static type => type is not null);
}
