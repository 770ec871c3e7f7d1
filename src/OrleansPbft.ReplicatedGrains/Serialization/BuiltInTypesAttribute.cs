namespace OrleansPbft.ReplicatedGrains;

/// <summary>Declares types that a feature gives to grains, such as streams. They are needed even where no feature runs.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal abstract class BuiltInTypesAttribute : Attribute
{
    public static BuiltInTypesAttribute[] All { get; } =
    [.. typeof(BuiltInTypesAttribute).Assembly.GetCustomAttributes<BuiltInTypesAttribute>()];

    /// <summary>What a grain's context offers to Orleans' extension methods; null for nothing.</summary>
    public virtual IServiceProvider? Services => null;

    /// <summary>Returns null for a type that is not of this feature.</summary>
    public abstract Codec? TryCreateCodec(Type type);
}
