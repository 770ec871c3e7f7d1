using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;
using System.Text;
using ModuleDefinition = Mono.Cecil.ModuleDefinition;

namespace OrleansPbft.Weaver;

/// <summary>Makes sources with CRLF line ends compile to the same code as sources with LF.</summary>
/// <remarks>
/// The compiler copies a file's line ends into literals of several lines, and into the text that a parameter with
/// <c>[CallerArgumentExpression]</c> gets. In the compiled code, those cannot be told from an escaped "\r\n", which must
/// stay. So if the code has any CRLF, the project is compiled a second time, from copies of its sources with LF.
/// </remarks>
internal static class LineEnds
{
    private static readonly UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);

    /// <summary>Compiles the assembly again if its code may depend on the line ends of its sources.</summary>
    /// <returns>True if the assembly's file was replaced.</returns>
    /// <exception cref="InvalidDataException">A source is not in Unicode, or the compiler has failed.</exception>
    public static bool Normalize(ModuleDefinition module, WeaverOptions options)
    {
        if (options.Recompile is null || !HasCrlf(module, options.Assembly))
            return false;
        Dictionary<string, string> copies = [];
        foreach (var source in options.Sources.Distinct())
        {
            if (!File.ReadAllText(source).Contains("\r\n", StringComparison.Ordinal))
                continue;

            // The file's name is part of the name of each "file class". The #line directive lets symbols, diagnostics
            // and [CallerFilePath] refer to the original file.
            var folder = Path.Combine(Path.GetDirectoryName(options.Assembly)!, "lf", $"{copies.Count}");
            copies[source] = Path.Combine(Directory.CreateDirectory(folder).FullName, Path.GetFileName(source));
            File.WriteAllText(copies[source], $"#line 1 \"{source}\"\n{ReadWithLf(source)}");
        }

        if (copies.Count > 0)
            options.Recompile(copies);
        return copies.Count > 0;
    }

    private static string ReadWithLf(string source)
    {
        try
        {
            return File.ReadAllText(source, StrictUtf8).Replace("\r\n", "\n", StringComparison.Ordinal);
        }
        catch (DecoderFallbackException invalid)
        {
            throw new InvalidDataException($"{source} is not in UTF-8.", invalid);
        }
    }

    /// <summary>
    /// Searches string literals, constants, the arguments of attributes and the data of UTF-8 literals. A match in other
    /// bytes only costs time.
    /// </summary>
    private static bool HasCrlf(ModuleDefinition module, string assembly)
    {
        using var image = new PEReader(File.OpenRead(assembly));
        var metadata = image.GetMetadataReader();
        var fields = module.GetTypes().SelectMany(static type => type.Fields);
        return IsInHeap(HeapIndex.UserString)
            || IsInHeap(HeapIndex.Blob)
            || fields.Any(static field => IsIn(field.InitialValue));

        bool IsInHeap(HeapIndex heap) =>
            IsIn(
                image
                    .GetMetadata()
                    .GetContent(metadata.GetHeapMetadataOffset(heap), metadata.GetHeapSize(heap))
                    .AsSpan()
            );

        static bool IsIn(ReadOnlySpan<byte> bytes) => bytes.IndexOf("\r\n"u8) >= 0 || bytes.IndexOf("\r\0\n\0"u8) >= 0;
    }
}
