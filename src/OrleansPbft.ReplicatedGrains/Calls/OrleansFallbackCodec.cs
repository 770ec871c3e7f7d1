using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.WireProtocol;
using References = Orleans.Serialization.Codecs.ReferenceCodec;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Lets ordinary grains pass on the arguments and results of replicated grains, if Orleans has no serializer for their
/// types. Calls of replicated grains do not use this codec, but Orleans' startup check of all interfaces needs it.
/// </summary>
[Alias("OrleansPbft.Value")]
internal sealed class OrleansFallbackCodec(IServiceProvider services)
    : IGeneralizedCodec,
        IGeneralizedCopier,
        ITypeFilter
{
    /// <summary>True while this thread writes a value, whose references will be read back as those of Orleans.</summary>
    [field: ThreadStatic]
    public static bool IsWriting { get; private set; }

    private Dictionary<Type, Codec> Known =>
        field ??= services
            .GetRequiredService<IOptions<TypeManifestOptions>>()
            .Value.Interfaces.Where(static contract =>
                contract.IsAssignableTo(typeof(IReplicatedGrain)) && !contract.ContainsGenericParameters
            )
            .SelectMany(static contract => contract.GetInterfaces().Append(contract))
            .SelectMany(static contract => contract.GetMethods())
            .Where(static method => !method.IsStatic && GrainMethod.FindProblem(method) is null)
            .SelectMany(static method => GrainMethod.Of(method).ValuesIn(""))
            .SelectMany(static root => Codecs.Walk("", root.Codec))
            .Select(static part => part.Codec)
            .Where(static codec => codec is { Type.IsAbstract: false, Problem: null })
            .DistinctBy(static codec => codec.Type)
            .ToDictionary(static codec => codec.Type);

    /// <summary>Orleans takes the first codec that accepts a type, so this one declines what any other accepts.</summary>
    public bool IsSupportedType(Type type) =>
        IsTypeAllowed(type) == true
        && (
            type == typeof(OrleansFallbackCodec)
            || !services
                .GetServices<IGeneralizedCodec>()
                .Any(codec => codec is not OrleansFallbackCodec && codec.IsSupportedType(type))
        );

    public bool? IsTypeAllowed(Type type) =>
        type == typeof(OrleansFallbackCodec) || Known.ContainsKey(type) ? true : null;

    public object? DeepCopy(object? input, CopyContext context) =>
        input is null ? null : Read(input.GetType(), Write(input).Span);

    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        object? value
    )
        where TBufferWriter : IBufferWriter<byte>
    {
        if (References.TryWriteReferenceField(ref writer, fieldIdDelta, expectedType, value))
            return;
        writer.WriteFieldHeader(fieldIdDelta, expectedType, typeof(OrleansFallbackCodec), WireType.TagDelimited);
        TypeSerializerCodec.WriteField(ref writer, 0, value!.GetType());
        ByteArrayCodec.WriteField(ref writer, 1, Write(value).ToArray());
        writer.WriteEndObject();
    }

    public object? ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference)
            return References.ReadReference(ref reader, field.FieldType);
        field.EnsureWireTypeTagDelimited();
        var placeholder = References.CreateRecordPlaceholder(reader.Session);
        var type = TypeSerializerCodec.ReadValue(ref reader, reader.ReadFieldHeader());
        var value = Read(type!, ByteArrayCodec.ReadValue(ref reader, reader.ReadFieldHeader()));
        reader.ReadFieldHeader(); // consumes the end-of-object marker
        References.RecordObject(reader.Session, value, placeholder);
        return value;
    }

    private ReadOnlyMemory<byte> Write(object value)
    {
        IsWriting = true;
        try
        {
            return ValueWriter.ToJson(Known[value.GetType()], value, "The value");
        }
        finally
        {
            IsWriting = false;
        }
    }

    private object Read(Type type, ReadOnlySpan<byte> json) =>
        services.GetRequiredService<OrleansReferences>().Reader.ReadAll(Known[type], json, "The value")!;
}
