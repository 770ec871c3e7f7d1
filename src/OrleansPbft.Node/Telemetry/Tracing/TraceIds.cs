using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace OrleansPbft.Node;

/// <summary>Computes the ids of traces that all replicas share. Each replica computes the same id, so nobody has to send it.</summary>
internal static class TraceIds
{
    /// <summary>
    /// Computes the id for something that a cluster does once for each number, such as the change to a view or a
    /// checkpoint.
    /// </summary>
    public static ActivityTraceId Of(ClusterId cluster, string what, long number)
    {
        Span<byte> input = stackalloc byte[128];
        var length = Encoding.ASCII.GetBytes($"OrleansPbft/1 trace {what}\0", input);
        BinaryPrimitives.WriteUInt128BigEndian(input[length..], cluster.Value);
        BinaryPrimitives.WriteInt64LittleEndian(input[(length + ClusterId.Bytes)..], number);
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(input[..(length + ClusterId.Bytes + sizeof(long))], hash);
        return ActivityTraceId.CreateFromBytes(hash[..16]);
    }
}
