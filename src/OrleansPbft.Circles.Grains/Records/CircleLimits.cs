namespace OrleansPbft.Circles;

/// <summary>The limits of a circle. Those in bytes follow from a cluster's default limits of a request and a result, and from Base64.</summary>
internal static class CircleLimits
{
    public const int MaxParties = 16;
    public const int MaxParticipants = 32;
    public const int MaxWaitingPerKey = 8;

    /// <summary>The most bytes of sealed calls, or of one part of an outcome.</summary>
    public const int MaxMessageBytes = 180 << 10;

    /// <summary>A longer answer is read as two halves in one bundle, which sees one state.</summary>
    public const int HalfBytes = 92 << 10;

    /// <summary>A page ends before it exceeds this size, unless it is empty.</summary>
    public const int PageBytes = 88 << 10;

    /// <summary>The most parts of an outcome. A renewal has no such limit.</summary>
    public const int MaxParts = 256;

    public const int MaxDisclosures = 40;
    public const int MaxViewSlots = 32;

    /// <summary>How many settled entries, and how many settled parts, the cluster keeps.</summary>
    public const int MaxKept = 4096;

    public const int MaxLogBytes = 8 << 20;

    /// <summary>How long an agreed outcome that nobody uploads can delay a renewal.</summary>
    public static TimeSpan UploadTime => TimeSpan.FromMinutes(1);
}
