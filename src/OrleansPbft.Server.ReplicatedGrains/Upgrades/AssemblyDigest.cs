using System.CodeDom.Compiler;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace OrleansPbft.Server;

/// <summary>Digests what an assembly does: its types, IL, constants and resources (ECMA-335, partition II).</summary>
/// <remarks>
/// The digest leaves out the version, the assembly's attributes, the module's id, the symbols, ReadyToRun's native code
/// and the notes of source generators. Those change with the commit, the directory or the tools of a build, and the same
/// code must give the same digest. Clusters store the digests in their agreed configuration, so the algorithm must never
/// change.
/// </remarks>
internal sealed partial class AssemblyDigest : IDisposable
{
    // A loaded assembly never changes, and a process with tests may start hundreds of silos.
    private static readonly ConditionalWeakTable<Assembly, string> Known = [];

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly PEReader _image;
    private readonly MetadataReader _metadata;

    private AssemblyDigest(Stream image)
    {
        _image = new(image);
        _metadata = _image.GetMetadataReader();
    }

    /// <summary>
    /// Digests a loaded assembly, also in a single-file application. An assembly that the application has loaded from
    /// memory cannot be read again, and is identified by its module version id instead.
    /// </summary>
    public static string Of(Assembly assembly) => Known.GetValue(assembly, Compute);

    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "An empty location is handled.")]
    private static string Compute(Assembly assembly)
    {
        if (assembly.Location.Length > 0)
            return OfFile(assembly.Location);
        return SingleFileBundle.Read(Environment.ProcessPath!, $"{assembly.GetName().Name}.dll") is { } image
            ? Of(new MemoryStream(image))
            : assembly.ManifestModule.ModuleVersionId.ToString("N");
    }

    /// <summary>Digests the file of an assembly.</summary>
    /// <returns>SHA-256, as 64 hexadecimal digits.</returns>
    public static string OfFile(string path) => Of(File.OpenRead(path));

    private static string Of(Stream image)
    {
        using var digest = new AssemblyDigest(image);
        digest.AddReferences();
        foreach (var type in digest._metadata.TypeDefinitions)
            digest.AddType(type);
        digest.AddAttributes();
        digest.AddLiterals();
        return Convert.ToHexStringLower(digest._hash.GetCurrentHash());
    }

    public void Dispose()
    {
        _hash.Dispose();
        _image.Dispose();
    }

    /// <summary>Adds the rows that tokens in IL and in signatures point to.</summary>
    private void AddReferences()
    {
        foreach (var reference in _metadata.AssemblyReferences.Select(_metadata.GetAssemblyReference))
            Add(reference.Name);
        foreach (var reference in _metadata.TypeReferences.Select(_metadata.GetTypeReference))
            Add(reference.ResolutionScope, reference.Namespace, reference.Name);
        foreach (var reference in _metadata.MemberReferences.Select(_metadata.GetMemberReference))
            Add(reference.Parent, reference.Name, reference.Signature);
        foreach (var row in Rows(TableIndex.TypeSpec))
            Add(_metadata.GetTypeSpecification(MetadataTokens.TypeSpecificationHandle(row)).Signature);
        foreach (var row in Rows(TableIndex.StandAloneSig))
            Add(_metadata.GetStandaloneSignature(MetadataTokens.StandaloneSignatureHandle(row)).Signature);
        foreach (
            var specification in Rows(TableIndex.MethodSpec)
                .Select(MetadataTokens.MethodSpecificationHandle)
                .Select(_metadata.GetMethodSpecification)
        )
            Add(specification.Method, specification.Signature);
    }

    private void AddType(TypeDefinitionHandle handle)
    {
        var type = _metadata.GetTypeDefinition(handle);
        Add(type.Namespace, type.Name, type.BaseType, type.GetDeclaringType());
        Add((int)type.Attributes, type.GetLayout().Size, type.GetLayout().PackingSize);
        foreach (var implementation in type.GetInterfaceImplementations().Select(_metadata.GetInterfaceImplementation))
            Add(implementation.Interface);
        foreach (var implementation in type.GetMethodImplementations().Select(_metadata.GetMethodImplementation))
            Add(implementation.MethodDeclaration, implementation.MethodBody);
        foreach (var property in type.GetProperties().Select(_metadata.GetPropertyDefinition))
            Add(property.Name, property.Signature, property.GetAccessors().Getter, property.GetAccessors().Setter);
        foreach (var field in type.GetFields().Select(_metadata.GetFieldDefinition))
            AddField(field);
        foreach (var method in type.GetMethods().Select(_metadata.GetMethodDefinition))
            AddMethod(method);
    }

    private void AddField(FieldDefinition field)
    {
        Add(field.Name, field.Signature);
        Add((int)field.Attributes, field.GetOffset());
        var address = field.GetRelativeVirtualAddress();
        if (address > 0)
            Add(_image.GetSectionData(address).GetContent(0, DataBytesOf(field)).AsSpan());
    }

    /// <summary>
    /// Gets the length of an array initializer's data. The compiler gives the initializer's field a primitive type or a
    /// struct type of exactly that size.
    /// </summary>
    private int DataBytesOf(FieldDefinition field)
    {
        var signature = _metadata.GetBlobReader(field.Signature);
        signature.ReadSignatureHeader();
        return signature.ReadSignatureTypeCode() switch
        {
            SignatureTypeCode.TypeHandle when signature.ReadTypeHandle() is { Kind: HandleKind.TypeDefinition } type =>
                _metadata.GetTypeDefinition((TypeDefinitionHandle)type).GetLayout().Size,
            SignatureTypeCode.Int64 or SignatureTypeCode.UInt64 or SignatureTypeCode.Double => sizeof(long),
            SignatureTypeCode.Int32 or SignatureTypeCode.UInt32 or SignatureTypeCode.Single => sizeof(int),
            SignatureTypeCode.Int16 or SignatureTypeCode.UInt16 or SignatureTypeCode.Char => sizeof(short),
            _ => sizeof(byte),
        };
    }

    private void AddMethod(MethodDefinition method)
    {
        Add(method.Name, method.Signature);
        Add((int)method.Attributes, (int)method.ImplAttributes);
        foreach (var parameter in method.GetParameters().Select(_metadata.GetParameter))
            Add(parameter.Name);
        if (method.RelativeVirtualAddress == 0)
            return;
        var size = _image.GetMethodBody(method.RelativeVirtualAddress).Size; // with its locals and exception handlers
        Add(_image.GetSectionData(method.RelativeVirtualAddress).GetContent(0, size).AsSpan());
    }

    private void AddAttributes()
    {
        foreach (var attribute in _metadata.CustomAttributes.Select(_metadata.GetCustomAttribute))
        {
            if (attribute.Parent.Kind != HandleKind.AssemblyDefinition && !IsNoteOfGenerator(attribute))
                Add(attribute.Parent, attribute.Constructor, attribute.Value);
        }
    }

    /// <summary>
    /// True for the attributes with a source generator's version, and with the checksum of the source file in which a
    /// generated method replaces a call. That checksum depends on the file's line ends.
    /// </summary>
    private bool IsNoteOfGenerator(CustomAttribute attribute)
    {
        var type =
            attribute.Constructor.Kind == HandleKind.MemberReference
                ? _metadata.GetMemberReference((MemberReferenceHandle)attribute.Constructor).Parent
                : _metadata.GetMethodDefinition((MethodDefinitionHandle)attribute.Constructor).GetDeclaringType();
        var name = _metadata.GetString(
            type.Kind switch
            {
                HandleKind.TypeReference => _metadata.GetTypeReference((TypeReferenceHandle)type).Name,
                HandleKind.TypeDefinition => _metadata.GetTypeDefinition((TypeDefinitionHandle)type).Name,
                _ => default(StringHandle),
            }
        );
        return name == nameof(GeneratedCodeAttribute)
            || name.EndsWith("InterceptsLocationAttribute", StringComparison.Ordinal); // usually a file class
    }

    private void AddLiterals()
    {
        foreach (
            var constant in Rows(TableIndex.Constant)
                .Select(MetadataTokens.ConstantHandle)
                .Select(_metadata.GetConstant)
        )
            Add(constant.Parent, constant.Value);
        Add(
            _image
                .GetMetadata()
                .GetContent(
                    _metadata.GetHeapMetadataOffset(HeapIndex.UserString),
                    _metadata.GetHeapSize(HeapIndex.UserString)
                )
                .AsSpan()
        );
        foreach (var resource in _metadata.ManifestResources.Select(_metadata.GetManifestResource))
            AddResource(resource);
    }

    private void AddResource(ManifestResource resource)
    {
        // The weaver's copy of the compiler's output never runs, and has the version and the paths of its build.
        if (_metadata.StringComparer.Equals(resource.Name, "OrleansPbft.Unwoven"))
            return;
        Add(resource.Name);
        if (!resource.Implementation.IsNil)
            return; // its content is in another file
        var start = _image.PEHeaders.CorHeader!.ResourcesDirectory.RelativeVirtualAddress + (int)resource.Offset;
        var content = _image.GetSectionData(start).GetReader();
        Add(content.ReadBytes(content.ReadInt32()));
    }

    private IEnumerable<int> Rows(TableIndex table) => Enumerable.Range(1, _metadata.GetTableRowCount(table));

    /// <summary>Adds strings and blobs by their contents, because their places in the heaps move. Adds rows by their tokens.</summary>
    private void Add(params ReadOnlySpan<Handle> handles)
    {
        foreach (var handle in handles)
        {
            if (handle.Kind == HandleKind.String)
                AddWithoutPaths(_metadata.GetString((StringHandle)handle));
            else if (handle.Kind == HandleKind.Blob)
                AddWithoutPaths(Encoding.Latin1.GetString(_metadata.GetBlobBytes((BlobHandle)handle)));
            else
                Add(MetadataTokens.GetToken(handle));
        }
    }

    private void AddWithoutPaths(string text) => Add(Encoding.UTF8.GetBytes(PathChecksum().Replace(text, "")));

    /// <summary>
    /// Matches the checksum of the source path that the compiler puts into the name of each <c>file class</c>. Source
    /// generators emit many such classes.
    /// </summary>
    [GeneratedRegex("(?<=>)F[0-9A-F]{64}(?=__)")]
    private static partial Regex PathChecksum();

    private void Add(ReadOnlySpan<byte> bytes)
    {
        Add(bytes.Length);
        _hash.AppendData(bytes);
    }

    private void Add(params ReadOnlySpan<int> numbers)
    {
        Span<byte> bytes = stackalloc byte[sizeof(int)];
        foreach (var number in numbers)
        {
            System.Buffers.Binary.BinaryPrimitives.WriteInt32LittleEndian(bytes, number);
            _hash.AppendData(bytes);
        }
    }
}
