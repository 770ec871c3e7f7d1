using System.IO.Compression;

namespace OrleansPbft.Weaver;

/// <summary>
/// Keeps the compiler's output as a compressed resource of the woven assembly. The builds of other projects check that
/// original code, even if they get the assembly from a package.
/// </summary>
internal static class UnwovenImage
{
    private const string ResourceName = "OrleansPbft.Unwoven"; // AssemblyDigest skips this resource

    public static void Embed(ModuleDefinition module, ReadOnlySpan<byte> image)
    {
        using var compressed = new MemoryStream();
        using (var deflate = new DeflateStream(compressed, CompressionLevel.Optimal))
            deflate.Write(image);
        module.Resources.Add(
            new EmbeddedResource(ResourceName, ManifestResourceAttributes.Private, compressed.ToArray())
        );
    }

    /// <returns>Null if the module is not woven.</returns>
    public static MemoryStream? Extract(ModuleDefinition module)
    {
        if (
            module.Resources.FirstOrDefault(static resource => resource.Name == ResourceName)
            is not EmbeddedResource found
        )
            return null;
        var image = new MemoryStream();
        using var deflate = new DeflateStream(found.GetResourceStream(), CompressionMode.Decompress);
        deflate.CopyTo(image);
        image.Position = 0;
        return image;
    }
}
