namespace OrleansPbft;

/// <summary>
/// Tells the build not to check this code, nor what it calls. You promise that it has the same result at every replica,
/// and that it ends soon. Its own methods and loops are still counted (docs/guides/determinism.md).
/// </summary>
/// <remarks>
/// On an interface, the promise covers every class that implements it. On a parameter of a grain's constructor, it
/// covers what is injected.
/// </remarks>
[AttributeUsage(
    AttributeTargets.Method
        | AttributeTargets.Constructor
        | AttributeTargets.Property
        | AttributeTargets.Parameter
        | AttributeTargets.Class
        | AttributeTargets.Struct
        | AttributeTargets.Interface,
    Inherited = false
)]
public sealed class TrustedAttribute : Attribute;
